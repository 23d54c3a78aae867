//! The rules of delivery over the store in memory. The tests act as the deployer and as the Gateway.

mod activation;
mod children;
mod content;
mod gateways;
mod repair;
mod results;
mod retirement;
mod world;
