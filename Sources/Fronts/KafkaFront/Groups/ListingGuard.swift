internal import MartletController
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime

/// Keeps ListGroups and ListTransactions from looking complete when they are not; it runs on the home shard.
///
/// Clients merge the answers of all live brokers, and no broker answers for a coordinator without a leader.
struct ListingGuard: RequestHandler {
    unowned let context: HandlerContext

    /// Reports an error unless every coordinator has a leader that the client can ask.
    ///
    /// It does not wait for a failover, whose winner may have answered the client already.
    func check(_ call: Call, completion: @escaping (KafkaErrorCode) -> Void) {
        let all = shard.metadata?.coordinators ?? []
        context.elections.beforeListing(all, call) {
            let leaders = all.compactMap { shard.seekLeader(of: $0.group)?.node }
            // This is the only error after which the Java client retries both requests.
            guard leaders.count == all.count,
                context.recheck(call, isAllowed: { _ in false }) == nil
            else { return completion(.coordinatorLoadInProgress) }
            let isReachable =
                brokers.endpoint(of: node, on: call.listener) == nil
                || leaders.allSatisfy { brokers.endpoint(of: $0, on: call.listener) != nil }
            completion(isReachable ? .none : .coordinatorNotAvailable)
        }
    }
}
