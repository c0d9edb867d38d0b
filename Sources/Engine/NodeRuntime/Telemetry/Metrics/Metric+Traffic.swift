/// Peers, clients and their calls: etcd's names and those of gRPC servers.
extension Metric {
    static var network: [Metric] {
        [
            peerSentBytes, peerReceivedBytes, peerSendFailures, peerRoundTrips,
            clientReceivedBytes, clientSentBytes,
        ]
    }

    public static let peerSentBytes = Metric(
        "etcd_network_peer_sent_bytes_total",
        .counter,
        labels: ["To"],
        "Bytes of frames sent to a peer."
    )
    public static let peerReceivedBytes = Metric(
        "etcd_network_peer_received_bytes_total",
        .counter,
        labels: ["From"],
        "Bytes of frames received from a peer."
    )
    public static let peerSendFailures = Metric(
        "etcd_network_peer_sent_failures_total",
        .counter,
        labels: ["To"],
        "Frames dropped because the peer was disconnected or its send queue was full."
    )
    public static let peerRoundTrips = Metric(
        "etcd_network_peer_round_trip_time_seconds",
        .histogram,
        labels: ["To"],
        "Round-trip time of pings to a peer, including both event loops."
    )
    public static let clientReceivedBytes = Metric(
        "etcd_network_client_grpc_received_bytes_total",
        .counter,
        "HTTP/2 bytes received from clients, excluding TLS overhead."
    )
    public static let clientSentBytes = Metric(
        "etcd_network_client_grpc_sent_bytes_total",
        .counter,
        "HTTP/2 bytes sent to clients, excluding TLS overhead."
    )

    static var calls: [Metric] {
        [callsStarted, callsEnded, callDurations, messagesReceived, messagesSent]
    }

    private static let callLabels = ["grpc_method", "grpc_service", "grpc_type"]

    public static let callsStarted = Metric(
        "grpc_server_started_total",
        .counter,
        labels: callLabels,
        "RPCs started, counted when their headers arrive; unknown methods are excluded."
    )
    public static let callsEnded = Metric(
        "grpc_server_handled_total",
        .counter,
        labels: ["grpc_code"] + callLabels,
        "RPCs completed, by gRPC code; Canceled if the client disconnected."
    )
    public static let callDurations = Metric(
        "grpc_server_handling_seconds",
        .histogram,
        labels: callLabels,
        "RPC latency from headers to completion; a method appears after its first call."
    )
    public static let messagesReceived = Metric(
        "grpc_server_msg_received_total",
        .counter,
        labels: callLabels,
        "gRPC messages received from clients."
    )
    public static let messagesSent = Metric(
        "grpc_server_msg_sent_total",
        .counter,
        labels: callLabels,
        "gRPC messages sent to clients."
    )
}
