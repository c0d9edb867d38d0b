"""Generators of the manual's reference tables, which test_reference.py puts into the pages."""
