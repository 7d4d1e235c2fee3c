"""The web console in Chromium, as an administrator and as restricted users. The cases are in the files beside this one.
With SANDSTORE_SCREENSHOTS=FOLDER it saves a screenshot of every page."""
import unittest

from access_cases import Access
from bucket_cases import Buckets
from cluster_cases import Nodes
from content_cases import Content
from data_cases import Search, Tables
from harness import main
from host_cases import Hosts
from layout_cases import Layout
from operator_cases import Operations
from proxy_cases import Proxy


def load_tests(loader, _tests, _pattern):
    """Layout follows the tests that fill the pages. Nodes is last because it stops a node."""
    cases = Access, Operations, Content, Buckets, Tables, Search, Proxy, Layout, Hosts, Nodes
    return unittest.TestSuite(map(loader.loadTestsFromTestCase, cases))


if __name__ == "__main__":
    main(private_network=True)
