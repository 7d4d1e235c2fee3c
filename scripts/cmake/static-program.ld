/* Drops the unwind tables of C libraries through which no exception passes. They are 0.7 MB of the image. */
SECTIONS {
    /DISCARD/ : {
        *libcrypto.a:*(.eh_frame) *libssl.a:*(.eh_frame) *libstemmer.a:*(.eh_frame) *libzstd.a:*(.eh_frame)
        *libz.a:*(.eh_frame) *libcjose.a:*(.eh_frame) *libjansson.a:*(.eh_frame) *libisal.a:*(.eh_frame)
        *libjemalloc_pic.a:*(EXCLUDE_FILE(*jemalloc_cpp*) .eh_frame) /* operator new throws. */
    }
} INSERT BEFORE .eh_frame;
