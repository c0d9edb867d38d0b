internal import MartletClientCore

extension Error {
    /// Whether an etcd server rejected a request with a message that contains `text`.
    public func isEtcdRejection(_ text: String) -> Bool {
        guard case .refused(_, let message)? = self as? ClientError else { return false }
        return message.firstRange(of: text) != nil
    }

    /// Whether a request has more bytes or operations than an etcd server admits.
    public var isOversizedRequest: Bool {
        ["request is too large", "too many operations", "larger than max"].contains(
            where: isEtcdRejection
        )
    }
}
