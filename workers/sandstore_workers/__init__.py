"""MapReduce workers on Dask, with Sandstore as control plane and object store."""
