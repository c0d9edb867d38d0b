"""Data written by released versions, one folder per commit, and the code that wrote it."""
