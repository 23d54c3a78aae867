//! The registry and signature ports of konfidence-sdk, over HTTP and with real cryptography.
