public import MartletClient

extension TestCluster {
    /// A configuration for `ServicesClient` with every node's HTTP endpoint and the login.
    public nonisolated var servicesConfiguration: ClientConfiguration {
        ClientConfiguration(
            endpoints: nodes.map(\.httpEndpoint),
            credentials: coordinationConfiguration.credentials
        )
    }
}
