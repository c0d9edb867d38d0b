internal import MartletClientCore

extension Error {
    /// Whether an etcd server rejected a request with a message that contains `text`.
    public func isEtcdRejection(_ text: String) -> Bool {
        guard case .refused(_, let message)? = self as? ClientError else { return false }
        return message.firstRange(of: text) != nil
    }
}
