internal import MartletController
internal import MartletFormats
internal import MartletGroups
internal import MartletKafkaWire
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// Starts and ends the traces of Kafka requests, and reports the slow requests.
struct CallTracer {
    /// The batches of a Produce request that are searched for a `traceparent`.
    private static let searchedBatchesMax = 8

    let context: HandlerContext

    private var tracer: RequestTracer { context.environment.tracer }

    /// Continues the trace of a batch's first record, preferably a sampled one.
    ///
    /// A compressed batch is not searched: only a worker thread may decompress it, which is after the
    /// sampling decision.
    func begin(_ request: ProduceRequest, at start: Instant) -> RequestTrace {
        var found: (parent: TraceParent, headers: RecordHeaders)?
        var remaining = Self.searchedBatchesMax
        search: for topic in request.topics {
            for partition in topic.partitions {
                guard remaining > 0, found?.parent.isSampled != true else { break search }
                remaining -= 1
                guard let headers = Self.firstHeaders(in: partition.records),
                    let parent = headers.last("traceparent").flatMap(TraceParent.init(parsing:))
                else { continue }
                if found == nil || parent.isSampled { found = (parent, headers) }
            }
        }
        return tracer.begin(at: start, parent: found?.parent) { found?.headers.last("tracestate") }
    }

    /// Records the admission of a request whose handler starts now.
    func didAdmit(_ call: Call) {
        if let span = call.trace.span { tracer.record("admission", of: span, from: span.start) }
    }

    /// Records the admission of a batch that was just proposed, and its further stages as they end.
    func didPropose(_ append: PendingAppend, for waiter: Waiter) {
        guard let span = append.request.options.call.trace.span, span.admitsOperation() else {
            return
        }
        let attributes: [SpanAttribute] = [
            .text("messaging.destination.name", append.topic.name.text),
            .text("messaging.destination.partition.id", String(append.index)),
        ]
        tracer.record("admission", of: span, from: span.start, attributes: attributes)
        tracer.recordStages(of: waiter, in: append.group, for: span, attributes: attributes)
    }

    /// Records the stages of a change of the metadata that was just proposed.
    func didProposeMetadata(_ call: Call, for waiter: Waiter) {
        guard let span = call.trace.span, span.admitsOperation() else { return }
        tracer.recordStages(of: waiter, in: .control, for: span)
    }

    /// Ends a request with the first error in its response, or with nil if its connection is closed.
    func end(_ call: Call, _ error: KafkaErrorCode?, response: @autoclosure () -> Any? = nil) {
        guard call.trace.span != nil || tracer.slowNanoseconds != .max else { return }
        let nanoseconds = max(tracer.now, call.arrivedAt).number - call.arrivedAt.number
        // A fetch may wait for its `max_wait_ms`, and a group's members wait for each other.
        let isSlow =
            nanoseconds - min(nanoseconds, call.expectedWaitNanoseconds) >= tracer.slowNanoseconds
            && call.api != .joinGroup && call.api != .syncGroup
        guard isSlow || call.trace.span != nil else { return }
        tracer.end(call.trace, slowNanoseconds: isSlow ? nanoseconds : nil) {
            summary(call, error, topic: firstTopic(in: response(), of: call))
        }
    }

    private func summary(_ call: Call, _ error: KafkaErrorCode?, topic: String) -> RequestSummary {
        var summary = RequestSummary(
            api: .kafka,
            method: call.api.name,
            identity: call.context.identity,
            host: String(call.client.host.text.dropFirst()),
            resource: topic,
            status: error?.description ?? "DISCONNECTED",
            isServerError: error?.isServerError ?? false
        )
        summary.attributes = [
            .text("messaging.system", "kafka"), .text("messaging.operation.name", call.api.name),
            .integer("martlet.kafka.api_version", Int64(call.version)),
        ]
        if !topic.isEmpty { summary.attributes.append(.text("messaging.destination.name", topic)) }
        if let id = call.clientID, !id.isEmpty {
            summary.attributes.append(.text("messaging.client.id", RequestTracer.bounded(id.text)))
        }
        return summary
    }

    /// The name of the response's first topic; empty if it has none, or the ID of another tenant's topic.
    private func firstTopic(in response: Any?, of call: Call) -> String {
        let topic: (name: ByteSlice?, id: KafkaUUID)? =
            switch response {
            case let produce as ProduceResponse: produce.topics.first.map { ($0.name, $0.topicID) }
            case let fetch as FetchResponse: fetch.topics.first.map { ($0.name, $0.topicID) }
            case let commit as OffsetCommitResponse:
                commit.topics.first.map { ($0.name, $0.topicID) }
            case let list as ListOffsetsResponse: list.topics.first.map { ($0.name, .zero) }
            case let delete as DeleteRecordsResponse: delete.topics.first.map { ($0.name, .zero) }
            case let create as CreateTopicsResponse: create.topics.first.map { ($0.name, .zero) }
            case let grow as CreatePartitionsResponse: grow.topics.first.map { ($0.name, .zero) }
            case let delete as DeleteTopicsResponse: delete.topics.first.map { ($0.name, .zero) }
            default: nil
            }
        guard let topic else { return "" }
        if let name = topic.name, !name.isEmpty { return RequestTracer.bounded(name.text) }
        guard let entry = context.metadata.topics[topic.id.topicID],
            entry.storedName == call.scope.storedName(ofTopic: entry.name)
        else { return "" }
        return entry.name.text
    }

    private static func firstHeaders(in records: RecordsPayload?) -> RecordHeaders? {
        guard let bytes = records?.joined, var reader = (try? RecordBatch(bytes))?.records,
            let headers = (try? reader.next())?.headers, headers.count > 0
        else { return nil }
        return headers
    }
}

extension RecordHeaders {
    /// As in Kafka's clients, the last header with a name counts.
    fileprivate func last(_ name: String) -> ByteSlice? {
        var value: ByteSlice?
        for header in self where header.name.count == name.utf8.count && header.name.text == name {
            value = header.value
        }
        return value
    }
}

extension KafkaErrorCode {
    /// Whether the broker failed, as opposed to rejecting a request or redirecting its client.
    fileprivate var isServerError: Bool {
        switch self {
        case .unknownServerError, .requestTimedOut, .kafkaStorageError, .notEnoughReplicas,
            .notEnoughReplicasAfterAppend:
            true
        default: false
        }
    }
}
