/// What a long-lived client sets for its broker connections, beyond `ClientAccess`.
public struct BrokerSettings: Sendable {
    /// The SASL mechanism that proves a password.
    public enum PasswordMechanism: Sendable { case scramSHA256, scramSHA512, plain }

    public var clientID = "martlet"
    public var passwordMechanism = PasswordMechanism.scramSHA256

    /// Whether a call ends with `connectionLost` as soon as its task is cancelled.
    ///
    /// The CLI leaves this off, because it still commits offsets after an interrupt.
    public var isCancellable = false

    /// Supplies the connect timeout, TLS context and credentials of each connection and login.
    public var currentAccess: (@Sendable () async throws(KafkaClientError) -> ClientAccess)?

    /// Called when a token was rejected or its session is ending, so that the next one is new.
    public var discardToken: (@Sendable (ClientAccess.BearerToken) -> Void)?

    public init() {}
}
