internal import MartletController
internal import MartletEtcdWire
internal import MartletModel

extension SetDeletionRequest {
    /// Why the request would not have its effect.
    func problem(in image: MetadataImage) -> GRPCStatus? {
        guard !topic.isEmpty else { return nil }
        guard image.topic(named: topic) != nil else {
            return GRPCStatus(.notFound, "martlet: the topic does not exist")
        }
        guard !isPaused, image.deletionPause != nil else { return nil }
        return GRPCStatus(
            .failedPrecondition,
            "martlet: deletion is paused in the whole cluster; resume it without naming a topic"
        )
    }
}
