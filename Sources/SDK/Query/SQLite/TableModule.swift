internal import MartletCQueryShims

/// Makes a `VirtualTable` available to SQLite as an eponymous virtual table.
final class TableModule {
    /// The size that the planner assumes for a table, so that it prefers narrowed scans.
    private static let assumedRows = 1e6
    private static let assumedLocalRows = 25.0

    /// What starting a scan costs, in rows: it is a round trip.
    static let startCost = 100.0

    /// What an index saves; so little that a join still prefers to narrow its requests.
    private static let lookupSelectivity = 0.1

    private static let operators: [Int32: Constraint.Operator] = [
        SQLITE_INDEX_CONSTRAINT_EQ: .equal, SQLITE_INDEX_CONSTRAINT_LT: .less,
        SQLITE_INDEX_CONSTRAINT_LE: .lessOrEqual, SQLITE_INDEX_CONSTRAINT_GT: .greater,
        SQLITE_INDEX_CONSTRAINT_GE: .greaterOrEqual, SQLITE_INDEX_CONSTRAINT_LIKE: .like,
        SQLITE_INDEX_CONSTRAINT_GLOB: .glob,
    ]

    private typealias PlanRequest = UnsafeMutablePointer<sqlite3_index_info>

    private let table: any VirtualTable
    private let origins: [Origin]
    private unowned let database: Database
    private let methods = UnsafeMutablePointer<sqlite3_module>.allocate(capacity: 1)

    /// The plans that were offered to SQLite, which refers to them by index.
    private var plans: [ScanPlan] = []

    private init(_ table: any VirtualTable, _ database: Database) {
        self.table = table
        origins = table.columns.indices.map(table.origin)
        self.database = database
        var module = sqlite3_module()
        Self.addTableMethods(to: &module)
        Self.addCursorMethods(to: &module)
        methods.initialize(to: module)
    }

    deinit { methods.deallocate() }

    static func register(_ table: any VirtualTable, as name: String, in database: Database) throws {
        let module = TableModule(table, database)
        let context = database.context(for: module)
        try database.check(sqlite3_create_module(database.handle, name, module.methods, context))
    }

    /// Without a rowid, SQLite uses the primary key to drop the duplicates of an `OR`'s scans.
    private var declaration: String {
        let columns = table.columns.map {
            "\"\($0.name)\" \($0.type)\($0.isHidden ? " HIDDEN" : "")"
        }
        let key = table.identifyingColumns.map { "\"\(table.columns[$0].name)\"" }
        return "CREATE TABLE x(\(columns.joined(separator: ", ")), "
            + "PRIMARY KEY(\(key.joined(separator: ", ")))) WITHOUT ROWID"
    }

    private func choosePlan(_ pointer: PlanRequest) -> Int32 {
        let request = pointer.pointee
        var plan = ScanPlan(number: plans.count, usedColumns: request.colUsed)
        var rows = table.isRemote ? Self.assumedRows : Self.assumedLocalRows
        var arguments: Set<Constraint> = []
        for index in 0..<Int(request.nConstraint) {
            let offered = request.aConstraint[index]
            guard let comparison = Self.operators[Int32(offered.op)] else { continue }
            var constraint = Constraint(column: Int(offered.iColumn), comparison: comparison)
            let isArgument =
                comparison == .equal && (0..<table.argumentCount).contains(constraint.column)
            if isArgument { arguments.insert(constraint) }
            let collation = sqlite3_vtab_collation(pointer, Int32(index))
            constraint.ordersTimes = !isArgument && sqlite3_stricmp(collation, "BINARY") != 0
            let isOrdered = ["BINARY", TimeCollation.name, TimeCollation.clockName].contains {
                (name: String) in sqlite3_stricmp(collation, name) == 0
            }
            guard offered.usable != 0,
                isArgument ? !plan.constraints.contains(constraint) : isOrdered,
                let selectivity = isArgument ? 1 : table.selectivity(of: constraint)
            else { continue }
            plan.constraints.append(constraint)
            request.aConstraintUsage[index].argvIndex = Int32(plan.constraints.count)
            request.aConstraintUsage[index].omit = isArgument ? 1 : 0
            rows *= selectivity
        }
        guard arguments.isSubset(of: plan.constraints) else { return SQLITE_CONSTRAINT }
        for (index, lookup) in lookups(in: pointer) {
            plan.lookups.append(lookup)
            request.aConstraintUsage[index].argvIndex = Int32(
                plan.constraints.count + plan.lookups.count
            )
            request.aConstraintUsage[index].omit = lookup.hint == nil ? 0 : 1
        }
        if !plan.lookups.isEmpty { rows *= Self.lookupSelectivity }
        if table.argumentCount > 0, !arguments.contains(where: { $0.column == 0 }) {
            // The cursor reports the missing argument, if SQLite finds no better plan.
            rows = Self.assumedRows * Self.assumedRows
        }
        let order = (0..<Int(request.nOrderBy)).map { request.aOrderBy[$0] }
        let isSorted = table.sortColumns.starts(with: order) { $0 == $1.iColumn && $1.desc == 0 }
        plans.append(plan)
        let summary = plan.constraints.map {
            table.columns[$0.column].name + $0.comparison.rawValue
        }
        pointer.pointee.idxNum = Int32(plan.number)
        pointer.pointee.idxStr = martlet_sqlite_copy(summary.joined(separator: ","))
        pointer.pointee.needToFreeIdxStr = 1
        pointer.pointee.orderByConsumed = isSorted ? 1 : 0
        pointer.pointee.estimatedRows = Int64(max(1, rows))
        pointer.pointee.estimatedCost = (table.isRemote ? Self.startCost : 0) + rows
        return SQLITE_OK
    }

    /// The hints and other equalities with the rows of outer loops, by their index among the constraints.
    private func lookups(in pointer: PlanRequest) -> [(index: Int, lookup: Lookup)] {
        guard table.isRemote, let joins = table.session.joins else { return [] }
        let request = pointer.pointee
        let all = (0..<Int(request.nConstraint)).compactMap {
            index -> (index: Int, lookup: Lookup)? in
            let offered = request.aConstraint[index]
            let (column, code) = (Int(offered.iColumn), Int32(offered.op))
            guard offered.usable != 0, request.aConstraintUsage[index].argvIndex == 0 else {
                return nil
            }
            if code >= SQLITE_INDEX_CONSTRAINT_FUNCTION {
                let hint = Int(code - SQLITE_INDEX_CONSTRAINT_FUNCTION)
                let relation = joins.hints[hint].relation
                return (index, Lookup(column: column, relation: relation, hint: hint))
            }
            var literal: OpaquePointer?
            guard code == SQLITE_INDEX_CONSTRAINT_EQ, joins.usesPlainEqualities,
                column >= table.argumentCount,
                sqlite3_vtab_in(pointer, Int32(index), -1) == 0,
                sqlite3_vtab_rhs_value(pointer, Int32(index), &literal) == SQLITE_NOTFOUND
            else { return nil }
            return (index, Lookup(column: column, hint: nil))
        }
        let equalities = all.filter { $0.lookup.relation == .equal }
        if equalities.isEmpty {
            return all.filter { joins.haveSameRowSide($0.lookup, all[0].lookup) }
        }
        // SQLite computes the other side of an equality before any condition that guards it; a hint cannot fail.
        let hinted = equalities.filter { $0.lookup.hint != nil }.map(\.lookup.column)
        return equalities.filter { $0.lookup.hint != nil || !hinted.contains($0.lookup.column) }
    }

    private static func addTableMethods(to methods: inout sqlite3_module) {
        methods.xConnect = { _, context, _, _, result, _ in
            let module: TableModule = object(at: context)
            let code = module.database.declareTable(module.declaration)
            guard code == SQLITE_OK, let context else { return code }
            let table = UnsafeMutablePointer<martlet_sqlite_table>.allocate(capacity: 1)
            table.initialize(to: martlet_sqlite_table(base: sqlite3_vtab(), object: context))
            result?.pointee = table.pointer(to: \.base)
            module.database.tables[UInt(bitPattern: table)] = module.table
            return SQLITE_OK
        }
        methods.xDisconnect = { table in
            table?.deallocate()
            return SQLITE_OK
        }
        methods.xBestIndex = { table, request in
            request.map(TableModule.owner(of: table).choosePlan) ?? SQLITE_MISUSE
        }
        methods.xFindFunction = { _, _, function, body, _ in
            guard let name = function.map({ String(cString: $0) }),
                name.hasPrefix(JoinConditions.hintPrefix),
                let number = Int32(name.dropFirst(JoinConditions.hintPrefix.count))
            else { return 0 }
            body?.pointee = { call, _, _ in sqlite3_result_int(call, 1) }
            return SQLITE_INDEX_CONSTRAINT_FUNCTION + number
        }
    }

    private static func addCursorMethods(to methods: inout sqlite3_module) {
        methods.xOpen = { table, result in
            let scan = Unmanaged.passRetained(Scan(TableModule.owner(of: table))).toOpaque()
            let cursor = UnsafeMutablePointer<martlet_sqlite_cursor>.allocate(capacity: 1)
            cursor.initialize(to: martlet_sqlite_cursor(base: sqlite3_vtab_cursor(), object: scan))
            result?.pointee = cursor.pointer(to: \.base)
            return SQLITE_OK
        }
        methods.xClose = { cursor in
            Unmanaged.passUnretained(Scan.at(cursor)).release()
            cursor?.deallocate()
            return SQLITE_OK
        }
        methods.xFilter = { cursor, plan, _, count, arguments in
            let scan = Scan.at(cursor)
            let values = (0..<Int(count)).map { SQLValue(arguments?[$0]) }
            return scan.run { try $0.start(scan.module.plans[Int(plan)], values: values) }
        }
        methods.xNext = { Scan.at($0).run { try $0.advance() } }
        methods.xEof = { Scan.at($0).cursor.isAtEnd ? 1 : 0 }
        methods.xColumn = { cursor, context, column in
            let scan = Scan.at(cursor)
            return scan.run {
                let value = try $0.value(ofColumn: Int(column))
                let origin = scan.module.origins[Int(column)]
                if origin.isData { scan.module.table.session.types.note(value, from: origin) }
                SQLResult(value: value, isJSON: $0.isJSON(column: Int(column))).setAsResult(
                    of: context
                )
            }
        }
    }

    private static func owner(of table: UnsafeRawPointer?) -> TableModule {
        object(at: table?.load(as: martlet_sqlite_table.self).object)
    }

    /// An open cursor.
    private final class Scan {
        let module: TableModule
        let cursor: any TableCursor

        init(_ module: TableModule) {
            self.module = module
            cursor = module.table.isRemote ? JoinCursor(module.table) : module.table.makeCursor()
        }

        static func at(_ cursor: UnsafeRawPointer?) -> Scan {
            object(at: cursor?.load(as: martlet_sqlite_cursor.self).object)
        }

        func run(_ body: (any TableCursor) throws -> Void) -> Int32 {
            module.database.resultCode { try body(cursor) }
        }
    }
}
