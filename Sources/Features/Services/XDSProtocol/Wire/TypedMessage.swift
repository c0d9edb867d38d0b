public import MartletEtcdWire

/// A message that travels in a `google.protobuf.Any`.
public protocol TypedMessage: WireMessage {
    /// The message's full name in Envoy's API.
    static var typeName: String { get }
}

extension TypedMessage {
    public static var typeURL: String { "type.googleapis.com/" + typeName }

    public var packed: AnyMessage { AnyMessage(typeURL: Self.typeURL, value: encoded) }
}

extension Listener: TypedMessage {
    public static let typeName = "envoy.config.listener.v3.Listener"
}

extension RouteConfiguration: TypedMessage {
    public static let typeName = "envoy.config.route.v3.RouteConfiguration"
}

extension Cluster: TypedMessage {
    public static let typeName = "envoy.config.cluster.v3.Cluster"
}

extension ClusterLoadAssignment: TypedMessage {
    public static let typeName = "envoy.config.endpoint.v3.ClusterLoadAssignment"
}

extension Secret: TypedMessage {
    public static let typeName = "envoy.extensions.transport_sockets.tls.v3.Secret"
}

extension UpstreamTLSContext: TypedMessage {
    public static let typeName = "envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext"
}

extension DownstreamTLSContext: TypedMessage {
    public static let typeName = "envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext"
}

extension HTTPConnectionManager: TypedMessage {
    public static let typeName =
        "envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager"
}

extension TCPProxy: TypedMessage {
    public static let typeName = "envoy.extensions.filters.network.tcp_proxy.v3.TcpProxy"
}

extension RouterFilter: TypedMessage {
    public static let typeName = "envoy.extensions.filters.http.router.v3.Router"
}

extension RBACFilter: TypedMessage {
    public static let typeName = "envoy.extensions.filters.http.rbac.v3.RBAC"
}

extension RBACPerRoute: TypedMessage {
    public static let typeName = "envoy.extensions.filters.http.rbac.v3.RBACPerRoute"
}

extension PreviousHostsPredicate: TypedMessage {
    public static let typeName =
        "envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate"
}

extension UpstreamHTTPOptions: TypedMessage {
    public static let typeName = "envoy.extensions.upstreams.http.v3.HttpProtocolOptions"
}
