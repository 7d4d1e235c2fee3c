/* Drops the unwind tables of C libraries through which no exception passes. They are 0.6 MB of the image. */
SECTIONS {
    /DISCARD/ : {
        *libcrypto.a:*(.eh_frame) *libssl.a:*(.eh_frame) *libstemmer.a:*(.eh_frame) *libzstd.a:*(.eh_frame)
        *libz.a:*(.eh_frame)
    }
} INSERT BEFORE .eh_frame;
