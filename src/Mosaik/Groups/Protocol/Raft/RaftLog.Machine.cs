using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Protocol.Raft;

// Applies committed entries to the state machine, and runs queries. RaftLog.Backlog.cs decides in which step that happens.
// In Majority mode (standard Raft), an entry's first byte marks it as a command, a no-op or a configuration entry, and only commands reach the
// state machine. In Available mode, every entry is a command.
internal sealed partial class RaftLog
{
    private const int MaxApplyBatchSize = 4096;

    private readonly List<ReadOnlyMemory<byte>> _applyBatch = [];

    /// <summary>
    /// Whether the state machine has discarded its data to free memory. The member is then unusable until it installs a snapshot.
    /// </summary>
    public bool IsUnloaded { get; private set; }

    /// <summary>The member whose snapshot must replace the local state, because an operator repairs this member. Otherwise null.</summary>
    public PeerId? RepairSource { get; set; }

    /// <summary>Whether the member needs a snapshot even if its log matches the leader's. The snapshot must include all applied entries.</summary>
    public bool NeedsSnapshot => IsUnloaded || RepairSource is not null;

    /// <summary>An action that runs when the state machine has applied the entry at an index, and no later entry.</summary>
    public (LogIndex Index, Action OnReached)? Breakpoint { get; set; }

    /// <summary>Receives the first and last index of newly committed entries, before the entries are applied and possibly compacted.</summary>
    public Action<ulong, ulong>? CommitObserver { get; set; }

    /// <summary>Unloads the state machine if the heap is too full to receive a snapshot, of which <paramref name="bytes"/> have arrived.</summary>
    public void FreeMemoryForSnapshot(LogIndex snapshotIndex, long bytes)
    {
        // Unloading is safe only if the snapshot extends beyond the local log. This member then lacks a committed entry and cannot be
        // elected, so its state is not needed.
        if (IsUnloaded || !_settings.IsMajorityMode || snapshotIndex <= Last.Index)
            return;
        if (_settings.Heap.IsTooFullForSnapshot is not { } isTooFull || !isTooFull(bytes))
            return;
        IsUnloaded = _machine.BuiltIn?.TryUnload() == true;
        if (IsUnloaded)
            _step.RaiseEvent(new RaftEvent.Unloaded());
    }

    public bool IsValidCommand(ReadOnlySpan<byte> command) => _machine.IsWellFormed(command);

    /// <summary>Whether a feature level (a version of the state machine's behavior) can apply all of the commands.</summary>
    public bool AreSupportedByFeatureLevel(ReadOnlySpan<ReadOnlyMemory<byte>> commands, int featureLevel)
    {
        if (featureLevel >= _settings.MaxLevel)
            return true;
        foreach (var command in commands)
        {
            if (_machine.GetRequiredLevel(command.Span) > featureLevel)
                return false;
        }

        return true;
    }

    /// <inheritdoc cref="IRaftMachine.AddTimestamps"/>
    public ReadOnlySpan<ReadOnlyMemory<byte>> AddTimestamps(ReadOnlySpan<ReadOnlyMemory<byte>> commands) => _machine.AddTimestamps(commands);

    /// <summary>Answers a query from the local caller that <paramref name="token"/> identifies.</summary>
    public void ExecuteQuery(object token, ReadOnlyMemory<byte> query)
    {
        var isAnswered = _machine.TryQuery(query, out var result, out var error);
        _step.Effects.QueryCompletions.Add(new QueryCompletion(
            token, isAnswered ? QueryOutcome.Answered : QueryOutcome.Failed, result, Committed.Index, error));
    }

    /// <summary>Answers a query that another member has forwarded, or declines it. A declined query is still a read barrier for its sender.</summary>
    public void ExecuteQuery(BondView sender, ulong requestId, ReadOnlyMemory<byte> query)
    {
        if (_machine.TryQuery(query, out var result, out var error) && result.Length <= RaftWire.MaxPayload - RaftWire.Overhead)
            _step.Send(sender, RaftFrames.EncodeForwardQueryResponse(requestId, result.Span, Committed.Index));
        else if (_machine.TryDeclineQuery(error) && sender.SupportsExtensions)
            _step.Send(sender, RaftFrames.EncodeForwardQueryResponse(ForwardMessage.QueryResponse.ToggleDeclined(requestId), result: [], Committed.Index));
    }

    // A replay rebuilds the state, and completes no calls. logEnd only overrides the last log position reported to the state machine.
    private void ApplyUpTo(ulong index, bool isReplay, ProgressTracker? progress = null, LogCursor? logEnd = null, bool mayStop = false)
    {
        Invariant.Always(!IsUnloaded, "no entry is applied to a state that was unloaded");
        while (Committed.Index.Value < index)
        {
            var first = Committed.Index.Value + 1;
            var term = GetTerm(first);
            var breakIndex = isReplay ? null : Breakpoint?.Index.Value;
            var next = CollectBatch(first, breakIndex >= first ? Math.Min(index, breakIndex.Value) : index, term);
            if (_applyBatch.Count > 0)
            {
                // Replies are needed only for the commands that local callers are waiting for.
                var awaitedRange = isReplay ? null : _pendingCalls.GetAwaitedRange(first, next - 1);
                var context = new RaftApplyContext(Committed, logEnd ?? Last, term, awaitedRange, ActiveLevel);
                if (mayStop)
                    next = first + (ulong)_machine.ApplyUntilStepIsOver(CollectionsMarshal.AsSpan(_applyBatch), context);
                else
                    _machine.ApplyBatch(CollectionsMarshal.AsSpan(_applyBatch), context);
                _applyBatch.Clear();
                if (_machine.BuiltIn?.CopiedValues is { Count: > 0 } values)
                {
                    // Save memory: make the log entries reference the values that the state machine has copied from them.
                    (_store as InMemoryLogStore)?.ShareValues(LogRange.FromBounds(first, next - 1), CollectionsMarshal.AsSpan(values));
                    values.Clear();
                }

                Committed = new LogCursor(term, new LogIndex(next - 1));
            }
            else
            {
                // A no-op or a configuration entry.
                Committed = new LogCursor(term, new LogIndex(first));
                if (!isReplay)
                    OnConfigOrNoOpEntryCommitted(first, progress);
            }

            // Complete the calls now, while the state machine still has their replies.
            if (!isReplay)
                _pendingCalls.CompleteCommitted(_store, Committed.Index, _step.Effects);
            if (Committed.Index.Value == breakIndex)
                Breakpoint?.OnReached();
            if (mayStop && Committed.Index.Value < index && _machine.IsStepOver())
                return;
        }
    }

    /// <summary>Collects consecutive commands of one term, and returns the index after the last one.</summary>
    private ulong CollectBatch(ulong first, ulong last, Term term)
    {
        var index = first;
        while (index <= last && _applyBatch.Count < MaxApplyBatchSize && GetTerm(index) == term)
        {
            var bytes = GetBytes(index);
            if (_settings.IsMajorityMode)
            {
                if ((EntryKind)bytes.Span[0] != EntryKind.Command)
                    break;
                bytes = bytes[1..];
            }

            _applyBatch.Add(bytes);
            index++;
        }

        return index;
    }

    private void OnConfigOrNoOpEntryCommitted(ulong index, ProgressTracker? progress)
    {
        if (Configs.FindEntry(index) is not { } entry)
            return;
        var sizeBefore = _settings.GetTargetSize(Configs.Committed);
        Configs.Commit(index);
        var voterCount = entry.VoterSet.Count;
        var logIndex = new LogIndex(index);
        switch (entry.Change)
        {
            case ConfigChangeKind.Bootstrap:
                foreach (var member in entry.VoterSet.Members)
                    _step.RaiseEvent(new RaftEvent.VoterAdded(member, logIndex, voterCount));
                break;
            case ConfigChangeKind.Add or ConfigChangeKind.Rebuild: // Rebuild adds a voter after a recovery or a resize
                _step.RaiseEvent(new RaftEvent.VoterAdded(entry.Subject, logIndex, voterCount));
                break;
            case ConfigChangeKind.Activate:
                if (entry.Level > _settings.BaselineLevel) // a lower level prevents no rollback, and every new group has one
                    _step.RaiseEvent(new RaftEvent.LevelActivated(entry.Level, logIndex));
                break;
            case ConfigChangeKind.Seal: // a sealed group is read-only
                _step.RaiseEvent(new RaftEvent.SealChanged(entry.IsSealed, logIndex));
                break;
            case ConfigChangeKind.Resize:
                if (entry.VoterSet.TargetSize != sizeBefore)
                    _step.RaiseEvent(new RaftEvent.Resized(_settings.GetTargetSize(entry.VoterSet), logIndex));
                break;
            default: // ConfigChangeKind.Remove
                _step.RaiseEvent(new RaftEvent.VoterRemoved(entry.Subject, progress?.OnVoterRemoved(entry.Subject), logIndex, voterCount));
                break;
        }
    }
}
