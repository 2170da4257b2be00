using System.Text;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections;
using Mosaik.Simulation.Deployments;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Simulation.Databases;

// The writers. A transaction runs on the current state, and reaches the log later. The model then repeats the transaction at that point of the
// log, and must read the same rows and reach the same outcome.
internal sealed partial class DatabaseWorld
{
    private const int MaxCommandBytes = 1 << 20;
    private const string Queue = "mails";

    private (Writer Writer, long Until) _silentWriter; // a writer that has lost its lease
    private ulong _batchCount;
    private int _stamp;

    private int PickTable() => _random.Pick(Schemas.Users, Schemas.Users, Schemas.Users, Schemas.Guests, Schemas.Archive);

    private Writer PickRelease() => _random.Pick(_releases.Keys.ToArray());

    private User CreateUser() => new(
        _random.Pick("a", "A", "ab", "b", "B", "é", "É", null), _random.Pick(-1, 0, 2), ++_stamp, (Tier)_random.NextBelow(3), _random.Pick(-0.5m, 1, 1.00m, 1.5m, 10));

    private Operation CreateOperation(Verb verb, int table)
    {
        var (key, user) = (_random.NextBelow(_keyCount), CreateUser());
        return new(verb, table, key, key + _random.Pick(1, 2, 3, _keyCount), user, _random.OneIn(2) ? user : CreateUser())
        {
            Lifetime = _random.Pick(default, default, RowLifetime.Unchanged, RowLifetime.ThisProcess, RowLifetime.FromTimeSpan(_random.Milliseconds(1, 400))),
            IsDescending = _random.OneIn(2),
            Skipped = _random.Pick(0, 0, 1),
            Taken = _random.Pick(0, 1, 2, LargeKeyCount),
        };
    }

    // As the handles do, a release uses only the tables and indexes that it declares and that its replica can read.
    private List<Operation> CreateOperations(Writer release, int count)
    {
        List<Operation> operations = [];
        for (var i = 0; i < count; i++)
        {
            var verb = _random.OneIn(6)
                ? _random.Pick(Verb.Remove, Verb.Remove, Verb.RemoveRange, Verb.Enqueue)
                : _random.Pick(Verb.Set, Verb.Set, Verb.Set, Verb.Set, Verb.Get, Verb.Scan, Verb.Query, Verb.Query, Verb.Query);
            var index = verb == Verb.Query ? _random.Pick(_schemas.GetIndexes(release)) : null;
            var operation = CreateOperation(verb, index?.Table ?? (PickTable() % _schemas.GetTables(release).Length)) with { Index = index };
            if (index is { IsUnique: true } && operation.User.Email is not null && _random.OneIn(2))
                operation = operation with { Verb = Verb.FindUnique, LastUser = operation.User };
            if (_model.IsOpen(operation.Table) && (index is null || _state.FindIndex(index.Id) is { IsComplete: true }))
                operations.Add(operation);
        }

        return operations;
    }

    private void Transact()
    {
        var release = PickRelease();
        Submit(release, [.. Enumerable.Range(0, _random.Pick(1, 2, 3)).Select(_ => Attempt(release, _random.NextBelow(12) switch
        {
            0 => [CreateOperation(Verb.Touch, Schemas.Users)],
            1 => CreateSwap(),
            _ => CreateOperations(release, 1 + _random.NextBelow(5)),
        }))]);
    }

    private List<Operation> CreateSwap()
    {
        var rows = _random.Shuffled(_model.Scan(Schemas.Users).Where(static row => row.Value.HasAddress).OrderBy(static row => row.Key)).Take(2).ToList();
        return [.. rows.Select((row, i) => CreateOperation(Verb.Set, Schemas.Users) with { Key = row.Key, User = CreateUser() with { Email = $"{rows[^(i + 1)].Value.Email}" } })];
    }

    private void RunChain()
    {
        var (release, table) = (PickRelease(), _random.Pick(Schemas.Users, Schemas.Guests));
        if (_model.Scan(table).Select(static row => row.Key).Order().ToList() is not { Count: > 0 } keys)
            return;
        var hotKey = _random.Pick(keys);
        List<Call> links = [AttemptLink(pending: null)];
        var chain = TransactionChain.Start(_state, WireKey.Prefix(_schemas.GetId(table), Schemas.Codec.EncodeSortKey(hotKey)), links[0].Proposal, MaxCommandBytes);
        while (chain is not null && links.Count < 4 && AttemptLink(chain.Pending) is var link && chain.TryAdd(link.Proposal))
            links.Add(link);
        if (links.Find(static call => call.Operations.Exists(static operation => operation.HasListedPendingRow)) is { } reader)
            Fail("a range has only committed rows", $"{reader} is chained, although its caller may keep the range");
        Submit(release, links, chain);

        Call AttemptLink(RowOverlay? pending)
        {
            var increment = CreateOperation(Verb.Set, table) with { Key = _random.OneIn(3) ? _random.Pick(keys) : hotKey, User = CreateUser() with { Email = null } };
            return Attempt(release, [increment with { Verb = Verb.Get }, .. CreateOperations(release, _random.NextBelow(4)), increment], pending);
        }
    }

    // The CLI knows no schema, and also writes to tables that are missing or closed.
    private void Import()
    {
        var table = PickTable();
        List<Operation> operations = _random.NextBelow(8) switch
        {
            0 => [CreateOperation(Verb.RemoveRange, table) with { Key = 0, End = _keyCount }],
            1 or 2 => [.. Enumerable.Range(0, _keyCount).Select(key => CreateOperation(Verb.Set, table) with { Key = key, User = CreateUser() with { Email = $"c{key}" } })],
            _ => [CreateOperation(Verb.Set, table), CreateOperation(Verb.Set, PickTable())],
        };
        Submit(Writer.Cli, [Attempt(Writer.Cli, operations.ConvertAll(static operation => operation with { Lifetime = default }))]);
    }

    private void ClaimVacatedAddress()
    {
        var values = _model.Rows.Where(static row => row.Key.Table == Schemas.Users && row.Value.IsSuspended).Select(static row => row.Value.Value)
            .Concat(_storedRows[Schemas.Users].Where(row => row.Item.IsOverdue(Time)).Select(static row => row.Value));
        if (values.Where(static value => value.HasAddress).MaxBy(static value => value.Stamp) is not { } vacated)
            return;
        var claim = CreateOperation(Verb.Set, Schemas.Users) with { User = CreateUser() with { Email = $"{vacated.Email}" }, Lifetime = default };
        Submit(Writer.Cli, [Attempt(Writer.Cli, [claim])]);
    }

    private void CorrectDuplicate()
    {
        foreach (var index in _state.Indexes)
        {
            if (index.FindDuplicates() is not var (first, second))
                continue;
            var spec = GetIndex(index.Definition.Id);
            if (first == second || !spec.HasDuplicates([Decode(first).Value, Decode(second).Value]))
                Fail(Rollout, $"the status names {Decode(first)} and {Decode(second)} as duplicates");
            Submit(Writer.Cli, [Attempt(Writer.Cli, [CreateOperation(Verb.Remove, spec.Table) with { Key = Decode(first).Key }])]);
        }
    }

    /// <summary>Spells a user in JSON that no release would write, and sometimes with an address of the wrong type.</summary>
    private byte[] Spell(User user)
    {
        var email = user.Email is null
            ? _random.Pick("null", "7", "{}")
            : $"\"{(_random.OneIn(2) ? user.Email : string.Concat(user.Email.Select(static c => $"\\u{(int)c:x4}")))}\"";
        string[] members =
        [
            $"\"Email\": {email}", $"\"Team\":{user.Team}", $"\"Stamp\":{user.Stamp}", "\"Other\":{\"Email\":\"b\",\"Team\":[1]}",
            _random.Pick($"\"Tier\":{(int)user.Tier}", $"\"Tier\":\"{user.Tier}\"", "\"Note\":\"Tier\""), FormattableString.Invariant($"\"Credit\" : {user.Credit:f3}"),
        ];
        return Encoding.UTF8.GetBytes($"{{ {string.Join(", ", _random.Shuffled(members))} }}");
    }

    private Call Attempt(Writer writer, List<Operation> operations, RowOverlay? pending = null)
    {
        var attempt = new TransactionAttempt(_state, Schemas.Store, MaxCommandBytes, pending) { ValidatesEntireRanges = false }; // as for large ranges
        var result = string.Concat(operations.Select(operation => Run(operation, writer, attempt)));
        var proposal = attempt.Close(conflictCount: 0, hasFailed: false);
        foreach (var (operation, write) in operations.Where(static operation => operation.Verb == Verb.Set).Zip(proposal.Writes.Where(static write => write.Kind == WriteKind.Set)))
            operation.Written = Decode(TransactionAttempt.CreateWrittenRow(write.SortKey, write.Content)).Value;
        return new Call(operations, proposal, result, _state.Revision);
    }

    private string Run(Operation operation, Writer writer, TransactionAttempt attempt)
    {
        var (id, codec, key, user) = (_schemas.GetId(operation.Table), Schemas.Codec, operation.Key, operation.User);
        var table = Open(codec);
        switch (operation)
        {
            case { Verb: Verb.Set } when writer == Writer.Cli:
                attempt.AddWrite(id, new(WriteKind.Set, codec.EncodeSortKey(key), TableItem.EncodeContent(CanonicalCodec<int>.Instance.Encode(key), Spell(user))));
                break;
            case { Verb: Verb.Set } when writer == Writer.OldRelease:
                Open(Schemas.OldCodec).Set(key, new(user.Email, user.Team, user.Stamp), operation.Lifetime);
                break;
            case { Verb: Verb.Set }:
                table.Set(key, user, operation.Lifetime);
                break;
            case { Verb: Verb.Touch }:
                attempt.AddWrite(id, codec.EncodeRemoveOrTouch(WriteKind.Touch, key, operation.Lifetime));
                break;
            case { Verb: Verb.Remove }:
                table.Remove(key);
                break;
            case { Verb: Verb.RemoveRange }:
                table.RemoveRange(key, operation.End);
                break;
            case { Verb: Verb.Enqueue }:
                attempt.AddWrite(TableOutbox.CreateWrite(Queue, (ulong)user.Stamp, [1]));
                break;
            case { Verb: Verb.Get }:
                return Describe(attempt.Read(id, codec.EncodeSortKey(key)));
            case { Verb: Verb.Scan }:
                return Query(Wrap(attempt.OpenAll(id, codec.KeyEncoder)).Range(key, operation.End));
            case { Verb: Verb.FindUnique, Index: { } index } when _state.FindIndex(index.Id) is { } indexState:
                return Describe(attempt.FindUnique(indexState, index.Encode(user)));
            case { Index: { } index }:
                return Query(Wrap(attempt.OpenAll(index.Id)).Between(index.Encode(user), [.. index.Encode(operation.LastUser), byte.MaxValue]));
        }

        return "";

        TableTransaction<int, T> Open<T>(RowCodec<int, T> rowCodec) => new(attempt, rowCodec, outbox: null!, id); // jobs bypass this object

        TableSnapshot<int, User> Wrap(RangeRead read) => TableSnapshot<int, User>.Create(read.Rows, read.Span, codec, attempt.Checkpoint, read);

        string Describe(TableItem? row) => row is null ? ";" : $"{Decode(row).Value.Stamp};";

        string Query(TableSnapshot<int, User> rows) =>
            operation.Page(operation.IsDescending ? rows.Reverse() : rows, TableEnumerable.Skip, TableEnumerable.Count, row =>
            {
                operation.HasListedPendingRow |= row.Item is PendingItem;
                return Decode(row.Item).Value.Stamp;
            });
    }

    private void Submit(Writer writer, List<Call> calls, TransactionChain? chain = null)
    {
        var (restoreCount, proposals) = (_restoreCount, chain?.CreateProposals() ?? [.. calls.Select(static call => call.Proposal)]);
        Delay(() =>
        {
            // A restore cancels the calls that depend on revisions, as in TableWriter.
            var isCanceled = restoreCount != _restoreCount && proposals.SelectMany(static proposal => proposal.Conditions).Any(static read => read.Revision > 0);
            if (isCanceled || (writer == _silentWriter.Writer && Time < _silentWriter.Until))
                return;
            Note(Situation.WriteAcrossRestore, restoreCount != _restoreCount);
            while (_leader.HasSuspendedRows((ulong)writer))
                Apply(CreateBatch([]), () => FollowRestoredRows(writer));
            var batch = CreateBatch(proposals);
            Apply(batch, () => CheckReply(writer, calls, chain, _leader.Sessions.FindReply(batch.Number) ?? []));
            if (_random.OneIn(20))
                Apply(batch, () => _loop.Faults.Count(FaultKind.Duplicate));
        });

        TableCommand.BatchWithRanges CreateBatch(Proposal[] content) => new(_leader.Sessions.CreateCommandNumber((ulong)writer, ++_batchCount), content);
    }

    private void CheckReply(Writer writer, List<Call> calls, TransactionChain? chain, byte[] reply)
    {
        chain?.Complete(reply, firstProposalIndex: 0);
        foreach (var (i, call) in calls.Index())
        {
            var outcome = TableCore.ReadOutcome(reply, i);
            var refusal = Refusal.From(outcome);
            if (_loop.IsLogging)
                _loop.Log($"    {writer} {(chain is null ? "transaction" : "link")} {call} -> {(object?)refusal?.Kind ?? outcome}");
            if (chain is not null && chain.GetRevision(i) != (refusal is null ? outcome : null))
                Fail(Refusals, $"the caller of the link {call} receives the revision {chain.GetRevision(i)}");
            Note(Situation.Conflict, outcome is null);
            Note(refusal is null ? Situation.CommittedChain : Situation.RefusedLink, chain is not null && outcome is not null && i < calls.Count - 1);
            if (outcome is null && i == 0 && call.ReadRevision == _state.Revision && _state.NextExpiry > Time)
                Fail(Serializable, $"{call} conflicts although nothing has changed");
            if (refusal is { Kind: not RefusalKind.Duplicate } unavailable)
                CheckUnavailable(chain is null ? call.Operations : [.. calls.SelectMany(static link => link.Operations)], unavailable);
            else if (outcome is not null)
                Replay(writer, call, refusal);
        }
    }

    private void CheckUnavailable(List<Operation> operations, Refusal refusal)
    {
        Note(Situation.WriteToMissingTable, operations.Exists(operation => operation.Verb == Verb.Set && !_model.Tables.ContainsKey(operation.Table)));
        if (operations.TrueForAll(operation => _model.IsOpen(operation.Table) && (operation.Index is not { } index || _state.FindIndex(index.Id) is { IsComplete: true })))
            Fail(Refusals, $"{string.Join(", ", operations)} is refused as {refusal.Kind}");
    }

    private void Replay(Writer writer, Call call, Refusal? refusal)
    {
        var next = _model.Copy();
        if (string.Concat(call.Operations.Select(operation => next.Run(operation, writer, Time))) is var expected && expected != call.Result)
            Fail(Serializable, $"{call}, but the serial order gives {expected}");
        var violated = next.GetViolatedIndexes();
        if (refusal is { } duplicate ? !violated.Exists(index => duplicate.Concerns(index.Id)) : violated.Count > 0)
            Fail(Unique, $"{call} violates {violated.Count} indexes, and is {(refusal is null ? "applied" : "refused")}");
        if (refusal is not null)
        {
            Note(writer == Writer.Cli ? Situation.RefusedCli : Situation.RefusedOldRelease, writer != Writer.NewRelease);
            return;
        }

        foreach (var (i, write) in call.Operations.Index().Where(static entry => entry.Item.Verb is >= Verb.Set and not Verb.Enqueue))
        {
            if (!_model.IsOpen(write.Table))
                Fail(Refusals, $"{call} is applied to a table that is missing or closed");
            _feeds[write.Table].MayReset |= write.Verb == Verb.RemoveRange;
            Note(Situation.IndexReadOfOwnWrite, call.Operations.Skip(i).Any(read => read.Index?.Table == write.Table));
            Note(Situation.WriteDuringBuild, HasPartialIndex(GetTable(write.Table)));
            if (write.Written is { HasAddress: true } value && _model.Enforced.Find(index => index.Table == write.Table) is { } unique
                && _storedRows[write.Table].Find(row => row.Key != write.Key && unique.GetModelKey(row.Value) == unique.GetModelKey(value)) is { } holder)
                Note(holder.Item.IsOverdue(Time) ? Situation.OverdueHolder : Situation.TransferredUniqueKey);
        }

        _model = next;
    }

    private sealed record Call(List<Operation> Operations, Proposal Proposal, string Result, ulong ReadRevision)
    {
        public override string ToString() => $"[{string.Join(", ", Operations)}] has read '{Result}' at revision {ReadRevision}";
    }
}
