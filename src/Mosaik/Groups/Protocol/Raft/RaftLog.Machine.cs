using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Waiting;

namespace Mosaik.Groups.Protocol.Raft;

// Applies committed entries to the state machine as soon as they commit, and runs queries against the current state.
internal sealed partial class RaftLog
{
    private const int MaxApplyRun = 4096;

    private readonly List<ReadOnlyMemory<byte>> _run = [];

    /// <summary>
    /// Whether the state machine has discarded its data to free memory. The member is then unusable until it installs a snapshot.
    /// </summary>
    public bool IsUnloaded { get; private set; }

    /// <summary>Receives the first and last index of newly committed entries, before the entries are applied and possibly compacted.</summary>
    public Action<ulong, ulong>? Committing { get; set; }

    /// <inheritdoc cref="Sync.ICatchUpHost.MakeRoomFor"/>
    public void MakeRoomFor(LogIndex snapshot, long bytes)
    {
        // Unloading is safe only if the snapshot extends beyond the local log. This member then lacks a committed entry and cannot be
        // elected, so its state is not needed.
        if (IsUnloaded || !_settings.IsMajority || snapshot <= Last.Index || _settings.Heap.IsTooFullForSnapshot?.Invoke(bytes) != true)
            return;
        IsUnloaded = _machine.LargeState?.TryUnload() == true;
        if (IsUnloaded)
            _step.Raise(new RaftEvent.Unloaded());
    }

    /// <summary>Commits and applies entries up to an index, or to the end of the log if that is lower.</summary>
    /// <param name="index">The new commit index.</param>
    /// <param name="progress">The leader's progress tracker, which supplies the reason for a voter's removal. Null on followers.</param>
    public void CommitUpTo(ulong index, ProgressTracker? progress = null)
    {
        index = Math.Min(index, Last.Index.Value);
        if (index <= Committed.Index.Value)
            return;
        Committing?.Invoke(Committed.Index.Value + 1, index);
        ApplyUpTo(index, isReplay: false, progress);
        _onCommitted();
    }

    /// <summary>Whether a command from another member may be appended.</summary>
    public bool IsCommand(ReadOnlySpan<byte> command) => _machine.IsWellFormed(command);

    public bool FitsLevel(ReadOnlySpan<ReadOnlyMemory<byte>> commands, int level)
    {
        foreach (var command in level < _settings.MaxLevel ? commands : [])
        {
            if (_machine.LevelOf(command.Span) > level)
                return false;
        }

        return true;
    }

    /// <inheritdoc cref="IRaftMachine.AddTimestamps"/>
    public ReadOnlySpan<ReadOnlyMemory<byte>> AddTimestamps(ReadOnlySpan<ReadOnlyMemory<byte>> commands) => _machine.AddTimestamps(commands);

    public void Answer(object token, ReadOnlyMemory<byte> query)
    {
        var isAnswered = _machine.TryQuery(query, out var result, out var error);
        _step.Effects.Queries.Add(new QueryCompletion(
            token, isAnswered ? QueryOutcome.Answered : QueryOutcome.Failed, result, Committed.Index, error));
    }

    public void Answer(BondView from, ulong requestId, ReadOnlyMemory<byte> query)
    {
        // A query that the state machine rejects gets no response, so its caller times out.
        if (_machine.TryQuery(query, out var result, out _)
            && result.Length <= RaftWire.MaxPayload - RaftWire.Overhead)
            _step.Send(from, RaftFrames.ForwardQueryResponse(requestId, result.Span, Committed.Index));
    }

    private void ApplyUpTo(ulong index, bool isReplay, ProgressTracker? progress = null, LogCursor? end = null)
    {
        Invariant.Always(!IsUnloaded, "no entry is applied to a state that was unloaded");
        while (Committed.Index.Value < index)
        {
            var first = Committed.Index.Value + 1;
            var term = TermOf(first);
            var next = Gather(first, index, term);
            if (_run.Count > 0)
            {
                var awaited = isReplay ? null : _pending.AwaitedIn(first, next - 1);
                var context = new RaftApplyContext(Committed, end ?? Last, term, awaited, ActiveLevel);
                _machine.ApplyBatch(CollectionsMarshal.AsSpan(_run), context);
                _run.Clear();
                if (_machine.LargeState?.CopiedValues is { Count: > 0 } values)
                {
                    (_store as InMemoryLogStore)?.Share(LogRange.Of(first, next - 1), CollectionsMarshal.AsSpan(values));
                    values.Clear();
                }

                Committed = new LogCursor(term, new LogIndex(next - 1));
            }
            else
            {
                // A no-op or a configuration entry.
                Committed = new LogCursor(term, new LogIndex(first));
                if (!isReplay)
                    OnProtocolEntryCommitted(first, progress);
            }

            // Complete the calls now, while the state machine still has their replies.
            if (!isReplay)
                _pending.Commit(_store, Committed.Index, _step.Effects);
        }
    }

    /// <summary>Collects consecutive commands of one term, and returns the index after the last one.</summary>
    private ulong Gather(ulong first, ulong last, Term term)
    {
        var index = first;
        while (index <= last && _run.Count < MaxApplyRun && TermOf(index) == term)
        {
            var bytes = BytesOf(index);
            if (_settings.IsMajority)
            {
                if ((EntryKind)bytes.Span[0] != EntryKind.Command)
                    break;
                bytes = bytes[1..];
            }

            _run.Add(bytes);
            index++;
        }

        return index;
    }

    private void OnProtocolEntryCommitted(ulong index, ProgressTracker? progress)
    {
        if (Configs.At(index) is not { } entry)
            return;
        var sizeBefore = _settings.TargetSizeOf(Configs.Committed);
        Configs.Commit(index);
        var members = entry.VoterSet.Count;
        var at = new LogIndex(index);
        switch (entry.Change)
        {
            case ConfigChangeKind.Bootstrap:
                foreach (var member in entry.VoterSet.Members)
                    _step.Raise(new RaftEvent.VoterAdded(member, at, members));
                break;
            case ConfigChangeKind.Add or ConfigChangeKind.Rebuild:
                _step.Raise(new RaftEvent.VoterAdded(entry.Subject, at, members));
                break;
            case ConfigChangeKind.Activate:
                _step.Raise(new RaftEvent.LevelActivated(entry.Level, at));
                break;
            case ConfigChangeKind.Seal:
                _step.Raise(new RaftEvent.SealChanged(entry.IsSealed, at));
                break;
            case ConfigChangeKind.Resize:
                if (entry.VoterSet.TargetSize != sizeBefore)
                    _step.Raise(new RaftEvent.Resized(_settings.TargetSizeOf(entry.VoterSet), at));
                break;
            default:
                _step.Raise(new RaftEvent.VoterRemoved(entry.Subject, progress?.Removed(entry.Subject), at, members));
                break;
        }
    }
}
