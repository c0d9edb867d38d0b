// The code of docs/services/flags.md.
import MartletClient

private enum FlagsGuide {
    static func evaluate() async throws {
        let http = ClientConfiguration(endpoints: ["10.0.0.1:8080", "10.0.0.2:8080"])
        try await ServicesClient.withClient(configuration: http) { client in
            try await client.flags.withSubscription { flags in
                let user = FlagContext(targetingKey: "u42", attributes: ["plan": "pro"])
                if flags.value(of: "new-cart", default: false, context: user) { print("new cart") }
                for await set in flags.updates { print(set?.version.changes ?? "no flags") }
            }
        }
    }
}
