/// A request whose type determines its method and the type of its responses.
public protocol EtcdRequest: WireMessage {
    associatedtype Response: WireMessage

    static var method: EtcdMethod { get }
}
