"""The implementation of scripts/reference: help_text.py reads the help, and one module writes each format."""
