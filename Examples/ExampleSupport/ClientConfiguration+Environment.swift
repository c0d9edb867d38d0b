import Foundation
import MartletClient

extension ClientConfiguration {
    /// The two APIs of a cluster, which have separate ports.
    public enum API {
        case coordination
        case streams
    }

    /// A variable that is set, but not usable.
    public struct EnvironmentError: Error, CustomStringConvertible {
        public let description: String
    }

    /// Reads the connection settings that all examples share.
    ///
    /// `MARTLET_ETCD` and `MARTLET_KAFKA` list endpoints, by default those of `martlet start --dev`.
    /// `MARTLET_CA_FILE` turns on TLS, and `MARTLET_USER` and `MARTLET_PASSWORD` are the login.
    public static func fromEnvironment(_ api: API) throws -> ClientConfiguration {
        let variables = ProcessInfo.processInfo.environment.filter { !$0.value.isEmpty }
        let endpoints =
            switch api {
            case .coordination: variables["MARTLET_ETCD"] ?? "127.0.0.1:2379"
            case .streams: variables["MARTLET_KAFKA"] ?? "127.0.0.1:9092"
            }
        var configuration = ClientConfiguration(
            endpoints: endpoints.split(separator: ",").map(String.init),
            tls: variables["MARTLET_CA_FILE"].map { .files(ca: $0) }
        )
        if let user = variables["MARTLET_USER"] {
            guard let password = variables["MARTLET_PASSWORD"] else {
                throw EnvironmentError(description: "MARTLET_USER needs MARTLET_PASSWORD")
            }
            configuration.credentials = .password(user: user, password: password)
        }
        return configuration
    }
}
