"""The implementation of scripts/clouds. Tests, scripts/chaos and bench/clouds use it too."""
