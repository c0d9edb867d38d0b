internal import MartletModel

/// Sends progress notifications.
///
/// A notification at revision R promises that no event at or before R follows, so only synced
/// watches receive one (etcd's `progressIfSync`).
extension WatchHub {
    /// Responds with watch ID −1 once all the stream's watches are synced, now or in a later
    /// `collect`.
    ///
    /// Pending requests share one response. As in etcd, a stream without watches gets none.
    public mutating func requestProgress(
        on stream: WatchStreamID,
        in keyspace: Keyspace
    ) -> WatchDelivery? {
        guard let number = streamNumbers[stream],
            streams.elements[number]?.watches.isEmpty == false
        else { return nil }
        if position == keyspace.revision, isSynced(number) { return progress(of: number) }
        streams.elements[number]?.progressRevisions.newest = keyspace.revision
        if streams.elements[number]?.awaitsProgress == false {
            streams.elements[number]?.progressRevisions.oldest = keyspace.revision
            streams.elements[number]?.awaitsProgress = true
            progressWaiters.append(number)
        }
        return nil
    }

    /// Notifies synced `progress_notify` watches that were idle since the last call; driven by the
    /// front's timer.
    public mutating func notifyProgress(
        on stream: WatchStreamID,
        into deliveries: inout [WatchDelivery]
    ) {
        guard let number = streamNumbers[stream], let entry = streams.elements[number] else {
            return
        }
        for place in entry.watches {
            guard let watch = watches.elements[place], watch.wantsProgress else { continue }
            watches.elements[place]?.hadEvents = false
            guard !watch.hadEvents, entry.isWritable, isSynced(watch) else { continue }
            let response = WatchResponse(
                header: ResponseHeader(revision: position.number),
                watchID: watch.watchID
            )
            deliveries.append(WatchDelivery(stream: stream, response: response))
        }
    }

    /// Answers the pending progress requests of streams that are now synced.
    mutating func answerProgress(into deliveries: inout [WatchDelivery]) {
        isProgressDue = false
        guard !progressWaiters.isEmpty else { return }
        var waiting: [Int] = []
        for number in progressWaiters {
            if streams.elements[number]?.watches.isEmpty == true {
                streams.elements[number]?.awaitsProgress = false
            } else if let (oldest, newest) = streams.elements[number]?.progressRevisions,
                position >= oldest, isSynced(number), let delivery = progress(of: number)
            {
                deliveries.append(delivery)
                // While values load, the position can be too old for the later requests.
                streams.elements[number]?.awaitsProgress = position < newest
                streams.elements[number]?.progressRevisions.oldest = newest
                if position < newest { waiting.append(number) }
            } else {
                waiting.append(number)
            }
        }
        progressWaiters = waiting
    }

    /// Sets `isProgressDue` if the stream's pending request can now be answered.
    mutating func expectProgress(of number: Int) {
        guard streams.elements[number]?.awaitsProgress == true, isSynced(number) else { return }
        isProgressDue = true
    }

    private func progress(of number: Int) -> WatchDelivery? {
        guard let id = streams.elements[number]?.id else { return nil }
        let header = ResponseHeader(revision: position.number)
        return WatchDelivery(stream: id, response: WatchResponse(header: header, watchID: -1))
    }

    /// Whether the stream is writable and all its watches are synced.
    private func isSynced(_ number: Int) -> Bool {
        guard let stream = streams.elements[number], stream.isWritable else { return false }
        guard stream.laggingCount == 0 else { return false }
        return stream.watches.allSatisfy { watches.elements[$0].map(isSynced) ?? true }
    }

    /// Whether a watch may report progress, which must not precede its start revision (etcd
    /// #20221).
    private func isSynced(_ watch: Watch) -> Bool {
        switch watch.state {
        case .live: watch.requestedStart <= position
        case .future: false
        case .lagging: false
        }
    }
}
