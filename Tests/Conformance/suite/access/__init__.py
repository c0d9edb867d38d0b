"""The tables and clients of test_access_matrix.py."""
