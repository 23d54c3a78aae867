//! The rules of delivery over the store in memory. The tests act as the deployer and as the Gateway.

mod activation;
mod bad_input;
mod children;
mod content;
mod crashes;
mod gateways;
mod health;
mod hosts;
mod repair;
mod results;
mod retirement;
mod stalls;
mod world;
