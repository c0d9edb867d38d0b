internal import MartletEtcdWire
internal import MartletNodeRuntime

extension FrontCounters {
    /// Writes one shard's counters; the runtime sums them over the shards.
    func write(into page: inout Exposition) {
        page.write(.events, events)
        page.write(.clientReceivedBytes, receivedBytes)
        page.write(.clientSentBytes, sentBytes)
        page.write(.forwardedCalls, forwardedCalls)
        writeCalls(into: &page)
    }

    /// Every served method is shown from the start, with every code, as etcd does: a rate can only
    /// be taken of what was there before.
    ///
    /// Durations are not, as they would double the page.
    private func writeCalls(into page: inout Exposition) {
        page.write(.callsStarted) { samples in
            for call in Self.callLabels {
                samples.add(call.labels, started[Int(call.method.rawValue)])
            }
        }
        page.write(.messagesReceived) { samples in
            for call in Self.callLabels {
                samples.add(call.labels, messagesReceived[Int(call.method.rawValue)])
            }
        }
        page.write(.messagesSent) { samples in
            for call in Self.callLabels {
                samples.add(call.labels, messagesSent[Int(call.method.rawValue)])
            }
        }
        page.write(.callDurations) { samples in
            for call in Self.callLabels {
                let histogram = durations[Int(call.method.rawValue)]
                if histogram.total > 0 { samples.add(call.labels, histogram) }
            }
        }
        page.write(.callsEnded) { samples in
            for call in Self.callLabels {
                for (number, name) in GRPCStatusCode.names.enumerated() {
                    let code = GRPCStatusCode(rawValue: Int32(number))
                    samples.add(
                        "grpc_code=\"\(name)\",\(call.labels)",
                        ended(call.method, code)
                    )
                }
            }
        }
    }

    private struct CallLabels {
        var method: EtcdMethod
        var labels: String
    }

    private static let callLabels: [CallLabels] = EtcdMethod.allCases
        .map { method in
            let words = method.path.split(separator: "/").map(String.init)
            let labels = Exposition.labels([
                ("grpc_method", words.last ?? ""),
                ("grpc_service", words.first ?? ""),
                ("grpc_type", type(of: method)),
            ])
            return CallLabels(method: method, labels: labels)
        }

    private static func type(of method: EtcdMethod) -> String {
        switch (method.streamsRequests, method.streamsResponses) {
        case (false, false): "unary"
        case (true, false): "client_stream"
        case (false, true): "server_stream"
        case (true, true): "bidi_stream"
        }
    }
}
