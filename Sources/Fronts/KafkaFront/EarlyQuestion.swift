internal import Bytes
internal import Controller
internal import Groups
internal import KafkaWire
internal import Model

/// A question that comes before its answer is known, and waits for that, for a while.
///
/// It is about a cluster that has yet to agree, or a partition whose leader has just been elected.
struct EarlyQuestion {
    enum Request {
        case metadata(MetadataRequest)
        case findCoordinator(FindCoordinatorRequest)
        case listOffsets(ListOffsetsRequest)
        case offsetForLeaderEpoch(OffsetForLeaderEpochRequest)
    }

    let request: Request
    let call: Call
    let patientUntil: Instant
}

extension KafkaFront {
    /// Whether it is too early to answer; false if too many wait already, too.
    func keep(_ request: EarlyQuestion.Request, _ call: Call) -> Bool {
        guard !isAnswerable(request, call), earlyQuestions.count < Limits.earlyQuestionsMax else {
            return false
        }
        let patientUntil = now + Limits.patienceNanoseconds
        earlyQuestions.append(
            EarlyQuestion(request: request, call: call, patientUntil: patientUntil)
        )
        return true
    }

    /// Answers those whose answers are known by now, and who has waited long enough.
    func answerEarlyQuestions() {
        guard !earlyQuestions.isEmpty else { return }
        refreshIndexes()
        let questions = earlyQuestions
        earlyQuestions = []
        for question in questions {
            guard isAnswerable(question.request, question.call) || question.patientUntil <= now
            else {
                earlyQuestions.append(question)
                continue
            }
            switch question.request {
            case .metadata(let request): answer(request, question.call)
            case .findCoordinator(let request): answer(request, question.call)
            case .listOffsets(let request): answer(request, question.call)
            case .offsetForLeaderEpoch(let request): answer(request, question.call)
            }
        }
    }

    private func isAnswerable(_ request: EarlyQuestion.Request, _ call: Call) -> Bool {
        switch request {
        case .metadata: isClusterKnown(on: listenerName(of: call))
        case .findCoordinator(let request): isEachCoordinatorKnown(request, call)
        case .listOffsets(let request):
            request.topics.allSatisfy { serves($0.name, $0.partitions.map(\.index)) }
        case .offsetForLeaderEpoch(let request):
            request.topics.allSatisfy { serves($0.name, $0.partitions.map(\.index)) }
        }
    }

    /// Whether it serves those of the partitions that it leads.
    ///
    /// Who has just been elected does so in a moment. Said that another leads, clients would ask everybody
    /// who that is, and find out nothing new.
    private func serves(_ topic: ByteSlice, _ partitions: [Int32]) -> Bool {
        let entry = topics[topic]
        return partitions.allSatisfy { index in
            guard let group = entry?.group(of: index)?.group else { return true }
            return shard.status(group)?.isLeader != true || shard.servingTerm(group) != nil
        }
    }
}
