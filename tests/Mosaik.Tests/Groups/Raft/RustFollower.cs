using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Networking.Frames;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>A model of the externally visible behavior of a Rust mosaik follower.</summary>
/// <remarks>
/// When the follower lags, it asks each peer once for its available range, requests the missing entries in disjoint ranges, and appends the
/// responses in order. It never compares entries or retries, and it assumes that each response is complete. A gap in the entries that the
/// leader sends meanwhile terminates the Rust group task; this model throws instead.
/// </remarks>
internal sealed class RustFollower(ulong batchSize)
{
    private readonly SortedSet<string> _bonds = new(StringComparer.Ordinal);
    private Session? _session;

    public List<LogEntry> Log { get; } = [];

    public ulong Committed { get; private set; }

    public Term Term { get; private set; }

    /// <summary>Whether it campaigns whenever others do, and so denies them its vote.</summary>
    public bool IsRival { get; set; }

    public bool IsCatchingUp => _session is not null;

    /// <summary>The outgoing messages, which the test delivers.</summary>
    public Queue<(string To, byte[] Message)> Outbox { get; } = [];

    /// <summary>Ranges that it asked for.</summary>
    public List<(string From, LogRange Range)> Asked { get; } = [];

    public void Bond(string peer) => _bonds.Add(peer);

    public void Unbond(string peer)
    {
        _bonds.Remove(peer);
        _session?.Forget(peer);
        Poll();
    }

    public void Receive(string from, byte[] message)
    {
        switch ((RaftMessageKind)message[0])
        {
            case RaftMessageKind.AppendEntries when AppendEntries.TryRead(message, false, out var entries) && entries.Term >= Term:
                Follow(entries.Term);
                OnEntries(from, entries);
                break;
            case RaftMessageKind.RequestVote when RequestVote.TryRead(message, false, out var request) && request.Term >= Term:
                Follow(request.Term);
                var vote = IsRival || request.Last < Last ? Vote.Denied : request.Last == Last ? Vote.Granted : Vote.Abstained;
                Send(from, RaftFrames.EncodeRequestVoteResponse(Term, vote));
                break;
            case RaftMessageKind.StateSync when _session is { } session:
                session.Receive(from, ReplayMessage.Read(message, false)!);   // the messages under test are well-formed
                break;
        }

        Poll();
    }

    private LogCursor Last => Log.Count == 0 ? LogCursor.Zero : new LogCursor(Log[^1].Term, new LogIndex((ulong)Log.Count));

    private void Follow(Term term)
    {
        if (term > Term)
            _session = null;
        Term = term;
    }

    private Term? TermAt(ulong index) => index == 0 ? Term.Zero : index <= (ulong)Log.Count ? Log[(int)index - 1].Term : null;

    private void OnEntries(string leader, in AppendEntries message)
    {
        var previous = message.Previous.Index.Value;
        LogEntry[] entries = [.. Entries(message.Entries)];
        if (TermAt(previous) is { } term && term != message.Previous.Term)
            Log.RemoveRange((int)previous - 1, Log.Count - (int)previous + 1);
        if (TermAt(previous) != message.Previous.Term)
        {
            _session ??= new Session(this, previous);
            _session.Buffer(previous, entries);
            return;
        }

        if (entries.Length > 0 && TermAt(previous + 1) is { } next && next != entries[0].Term)
            Log.RemoveRange((int)previous, Log.Count - (int)previous);
        for (var i = 0; i < entries.Length; i++)
        {
            if (TermAt(previous + (ulong)i + 1) != entries[i].Term)
                Log.Add(entries[i]);
        }

        // Heartbeats are not answered.
        if (entries.Length > 0)
            Send(leader, RaftFrames.EncodeAppendEntriesResponse(Term, Last.Index, Vote.Granted, default));
        Committed = Math.Max(Committed, Math.Min(message.LeaderCommit.Value, (ulong)Log.Count));
    }

    private void Poll()
    {
        if (_session?.Poll() == true)
            _session = null;
    }

    private void Send(string to, SharedFrame frame)
    {
        Outbox.Enqueue((to, frame.Payload[1..].ToArray()));
        frame.Release();
    }

    private static List<LogEntry> Entries(EntryBlock block)
    {
        var all = new List<LogEntry>();
        foreach (var entry in block)
            all.Add(new LogEntry(entry.Term, entry.Bytes.ToArray()));
        return all;
    }

    /// <summary>One catch-up.</summary>
    private sealed class Session(RustFollower owner, ulong target)
    {
        private readonly List<(ulong Index, LogEntry Entry)> _buffered = [];
        private readonly HashSet<string> _known = [];
        private readonly SortedDictionary<string, LogRange> _offered = new(StringComparer.Ordinal);
        private readonly SortedDictionary<string, LogRange> _open = new(StringComparer.Ordinal);
        private readonly SortedDictionary<ulong, (ulong End, LogEntry[] Entries)> _fetched = [];
        private ulong _next = (ulong)owner.Log.Count + 1;

        public void Buffer(ulong previous, LogEntry[] entries) =>
            _buffered.AddRange(entries.Select((e, i) => (previous + (ulong)i + 1, e)));

        public void Forget(string peer)
        {
            _known.Remove(peer);
            _offered.Remove(peer);
            _open.Remove(peer);
        }

        public void Receive(string from, ReplayMessage message)
        {
            if (message is ReplayMessage.AvailabilityResponse available)
            {
                _offered[from] = available.Range;
            }
            else if (message is ReplayMessage.FetchResponse answer)
            {
                _open.Remove(from);
                _fetched[answer.Range.Start.Value] = (answer.Range.End.Value, [.. Entries(answer.Entries)]);
            }
        }

        /// <summary>Appends the contiguous fetched entries and requests more. Returns true when the catch-up is complete.</summary>
        public bool Poll()
        {
            while (_fetched.Count > 0 && _fetched.First().Key == _next)
            {
                (var end, var entries) = _fetched[_next];
                _fetched.Remove(_next);
                owner.Log.AddRange(entries);
                _next = end + 1;
            }

            if (_next > target)
            {
                foreach ((var index, var entry) in _buffered)
                {
                    if (index != (ulong)owner.Log.Count + 1)
                        throw new InvalidOperationException($"Its group task ends: entry {index} follows {owner.Log.Count}.");
                    owner.Log.Add(entry);
                }

                return true;
            }

            foreach (var peer in owner._bonds.Where(_known.Add))
                owner.Send(peer, ReplayMessage.EncodeAvailabilityRequest());
            Ask();
            return false;
        }

        private void Ask()
        {
            var next = _next;
            while (true)
            {
                next = Skip(next);
                var idle = _offered.Where(o => !_open.ContainsKey(o.Key) && o.Value.Start.Value <= next && o.Value.End.Value >= next)
                    .Select(o => o.Key).LastOrDefault();
                if (next > target || idle is null)
                    return;
                var end = Math.Min(Math.Min(next + owner.BatchSize - 1, target), _offered[idle].End.Value);
                _open.Add(idle, LogRange.FromBounds(next, end));
                owner.Asked.Add((idle, _open[idle]));
                owner.Send(idle, ReplayMessage.EncodeFetchRequest(_open[idle]));
                next = end + 1;
            }
        }

        // Skips the ranges that are already requested or fetched.
        private ulong Skip(ulong next)
        {
            foreach (var range in _open.Values.Concat(_fetched.Select(f => LogRange.FromBounds(f.Key, f.Value.End))).OrderBy(r => r.Start.Value))
            {
                if (range.Start.Value <= next && range.End.Value >= next)
                    next = range.End.Value + 1;
            }

            return next;
        }
    }

    private ulong BatchSize => batchSize;
}
