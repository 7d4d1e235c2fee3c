"""The parts of the concurrent checker in ../mount_coherence_test.py."""
