import MartletTesting
import Testing

@testable import MartletClient
@testable import MartletCoordination

@Suite(.sharedCluster) struct CancellationTests {
    @Test func aCancelledMemberSendsHeartbeatsUntilItsBodyEnds() async throws {
        try await ConsumerFixture.run { fixture in
            let consumers = EventLog<Consumer>()
            try await cancelling { body in
                try await fixture.client.withConsumer(fixture.member) { consumer in
                    consumers.append(consumer)
                    try await body()
                }
            } cleanup: {
                var contacts: Set<Duration> = []
                try await eventually("heartbeats") {
                    contacts.insert(
                        consumers.all[0].context.state.read { $0.membership.lastContact }
                    )
                    return contacts.count > 3
                }
            }
        }
    }

    @Test(.ownCluster) func aRegistrationOutlastsItsCancellationAndItsClient() async throws {
        try await TestCluster.withCluster(settings: ["admin-api": "anonymous"]) { cluster in
            let client = try ServicesClient(configuration: cluster.servicesConfiguration.patient)
            let (discovery, instance) = (
                client.discovery, ServiceInstance(address: "127.0.0.1", port: 1)
            )
            try await cancelling { body in
                try await discovery.withRegistration(
                    of: instance,
                    in: "web",
                    timeToLive: .seconds(4)
                ) { _ in try await body() }
            } cleanup: {
                client.shutdown()
                try await client.send(InstanceEndpoint(service: "web", id: instance.id).deregister)
                try await eventually("a new registration") {
                    try await !discovery.services().isEmpty
                }
            }
        }
    }
}
