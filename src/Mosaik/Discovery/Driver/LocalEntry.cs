using System.Collections.Immutable;
using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// This node's own entry: changed from any thread, visible at once, signed when somebody needs the signature.
/// </summary>
/// <remarks>
/// <para>The whole state is one immutable object replaced by compare-and-swap, so that nothing is hashed or signed
/// under a lock and a change never waits for a signature.</para>
/// <para>The high-water mark is the greatest version this run has assigned to anything it signs: published entries,
/// ping answers, departures. Every newly signed version is the next one after it. A pending entry gets its version when
/// it is signed, not when it is changed, so that changes within a window cost one version and one signature.</para>
/// <para>It has no timer: the owner of the window calls <see cref="Sign"/> when it ends.</para>
/// </remarks>
internal sealed class LocalEntry
{
    /// <summary>Most tickets of the own entry.</summary>
    public const int MaxTickets = 16;

    /// <summary>Most bytes of ticket data in the own entry.</summary>
    public const int MaxTicketBytes = 64 * 1024;

    /// <summary>
    /// Most bytes of the own entry that a program can cause: what others accept, less the signature and room for addresses, which come
    /// unasked.
    /// </summary>
    public const int MaxBytes = ParsedPeerEntry.MaxLength - 1024;

    private const int MaxStarts = 64;

    private readonly SecretKey _secretKey;
    private Snapshot _state;

    /// <summary>Creates and signs the first entry; its version is (now, now).</summary>
    public LocalEntry(
        SecretKey secretKey, NetworkId networkId, EndpointAddress address, ImmutableArray<Tag> tags, long nowMs, bool isPlain = false)
    {
        _secretKey = secretKey;
        var first = PeerVersion.First(nowMs);
        var entry = (isPlain ? PeerEntry.Create(networkId, address, first) : PeerEntry.CreateOwn(networkId, address, first))
            .AddTags(DateTimeOffset.UnixEpoch, tags.AsSpan())
            .WithVersion(first);
        if (entry.Bytes.Length > MaxBytes)
            throw new EntryLimitException(entry);
        FirstStart = first.Start;
        _state = new Snapshot(entry, entry.Sign(secretKey), first, [first.Start], Pending: false, Forced: false, Assigned: false);
    }

    /// <summary>
    /// Called after every change of the content, by the thread that made it. Must be quick and not throw.
    /// </summary>
    public Action? Changed { get; set; }

    /// <summary>The entry with all changes made so far; possibly not signed yet.</summary>
    public PeerEntry Entry => Volatile.Read(ref _state).Entry;

    /// <summary>The greatest version assigned so far.</summary>
    public PeerVersion HighWater => Volatile.Read(ref _state).HighWater;

    /// <summary>When this process started, by its clock at that time.</summary>
    public long FirstStart { get; }

    /// <summary>The entry signed last.</summary>
    public SignedPeerEntry LastSigned => Volatile.Read(ref _state).LastSigned;

    /// <summary>
    /// Applies a change; false when it changed nothing, and then nothing will be signed or announced.
    /// </summary>
    public bool Change(Func<PeerEntry, PeerEntry> change)
    {
        while (true)
        {
            var state = Volatile.Read(ref _state);
            var changed = change(state.Entry);
            if (ReferenceEquals(changed, state.Entry) || changed.ContentEquals(state.Entry))
                return false;
            CheckTickets(changed);
            if (changed.Bytes.Length > MaxBytes && ListedBytes(changed) > ListedBytes(state.Entry))
                throw new EntryLimitException(changed);
            // Undone before anybody saw it signed: there is nothing to publish.
            var undone = !state.Forced && changed.ContentEquals(state.LastSigned.Entry);
            var next = undone
                ? state with { Entry = state.LastSigned.Entry, Pending = false, Assigned = false }
                : state with { Entry = changed, Pending = true, Assigned = false };
            if (!TryReplace(state, next))
                continue;
            Changed?.Invoke();
            return true;
        }
    }

    /// <summary>
    /// The signed form of the entry with all changes made so far. Signs only if there is something to sign.
    /// </summary>
    public SignedPeerEntry Sign(long nowMs)
    {
        while (true)
        {
            var state = Volatile.Read(ref _state);
            if (!state.Pending)
                return state.LastSigned;
            // An assigned version is no longer good once something else was signed with a later one.
            if (!state.Assigned || state.Entry.Version != state.HighWater)
            {
                var version = state.HighWater.Next(nowMs);
                TryReplace(state, state with { Entry = state.Entry.WithVersion(version), HighWater = version, Assigned = true });
                continue;
            }
            var signed = state.Entry.Sign(_secretKey);
            var next = state with { Entry = signed.Entry, LastSigned = signed, Pending = false, Forced = false, Assigned = false };
            if (TryReplace(state, next))
                return signed;
        }
    }

    /// <summary>Advances the version without a change of content: a keep-alive.</summary>
    public SignedPeerEntry Restamp(long nowMs)
    {
        while (true)
        {
            var state = Volatile.Read(ref _state);
            if (TryReplace(state, state with { Pending = true, Forced = true, Assigned = false }))
                return Sign(nowMs);
        }
    }

    /// <summary>
    /// The current content under a fresh version, signed for one answer: newer than everything published before, but
    /// neither stored nor announced.
    /// </summary>
    public SignedPeerEntry SignForAnswer(long nowMs)
    {
        while (true)
        {
            var state = Volatile.Read(ref _state);
            var version = state.HighWater.Next(nowMs);
            if (TryReplace(state, state with { HighWater = version }))
                return state.Entry.WithVersion(version).Sign(_secretKey);
        }
    }

    /// <summary>
    /// The answer to a process that has our identity as well: says when this one was started. For nobody else.
    /// </summary>
    public SignedPeerEntry SignForTwin(long nowMs) =>
        Entry.WithVersion(new PeerVersion(FirstStart, nowMs)).Sign(_secretKey);

    /// <summary>The entry that an observer presents in a sync: it identifies the network, and no node stores it.</summary>
    public SignedPeerEntry SignAsObserver() => Entry.WithVersion(PeerVersion.OfObserver).Sign(_secretKey);

    /// <summary>Whether this process has signed an entry of this version.</summary>
    public bool IsOwn(PeerVersion version)
    {
        var state = Volatile.Read(ref _state);
        return state.Starts.Contains(version.Start) && !version.IsNewerThan(state.HighWater);
    }

    /// <summary>Signs a departure with a fresh version.</summary>
    public Departure SignDeparture(DateTimeOffset now)
    {
        while (true)
        {
            var state = Volatile.Read(ref _state);
            var version = state.HighWater.Next(now.ToUnixTimeMilliseconds());
            if (TryReplace(state, state with { HighWater = version }))
                return Departure.Sign(_secretKey, version, now);
        }
    }

    /// <summary>Moves past a version of ourselves that an earlier run has left behind.</summary>
    public SignedPeerEntry Overtake(PeerVersion foreign, long nowMs)
    {
        while (true)
        {
            var state = Volatile.Read(ref _state);
            if (!foreign.IsNewerThan(state.HighWater) || TryBeginRun(state, foreign.NextRun(nowMs)))
                return Sign(nowMs);
        }
    }

    /// <summary>
    /// The wall clock was set: the entry begins anew at the time it shows now, as if the process had started then. Begun
    /// under a clock that was behind, it would be taken for a run before one that has left since; under one that was
    /// ahead, all it says would be from the future until that time has come.
    /// </summary>
    public SignedPeerEntry BeginRun(long nowMs)
    {
        while (true)
        {
            var state = Volatile.Read(ref _state);
            if (TryBeginRun(state, state.HighWater.NextRun(nowMs)))
                return Sign(nowMs);
        }
    }

    private bool TryBeginRun(Snapshot state, PeerVersion version) => TryReplace(state, state with
    {
        Entry = state.Entry.WithVersion(version),
        HighWater = version,
        Starts = [.. state.Starts.TakeLast(MaxStarts - 1), version.Start],
        Pending = true,
        Forced = true,
        Assigned = true,
    });

    /// <summary>Tags, streams, groups and tickets: a new address and a removal are never refused.</summary>
    private static int ListedBytes(PeerEntry entry) => entry.Layout.Length - entry.Layout.Tags.CountStart;

    private static void CheckTickets(PeerEntry entry)
    {
        if (entry.Layout.TicketCount == 0)
            return;
        var tickets = entry.Tickets.Values.Where(static t => t.Class != Descriptions.GroupDefinitions).ToList();
        var (count, bytes) = (tickets.Count, tickets.Sum(static t => (long)t.Data.Length));
        if (count > MaxTickets || bytes > MaxTicketBytes)
            throw new TicketLimitException(count, bytes);
    }

    private bool TryReplace(Snapshot state, Snapshot next) =>
        ReferenceEquals(Interlocked.CompareExchange(ref _state, next, state), state);

    /// <param name="Entry">The entry with all changes.</param>
    /// <param name="LastSigned">What was signed last; its entry is <paramref name="Entry"/> unless pending.</param>
    /// <param name="HighWater">The greatest version assigned.</param>
    /// <param name="Starts">The starts under which this process has signed, the latest last.</param>
    /// <param name="Pending">The entry is to be signed.</param>
    /// <param name="Forced">Even if its content is that of the one signed last.</param>
    /// <param name="Assigned">The entry carries the version it will be signed with.</param>
    private sealed record Snapshot(
        PeerEntry Entry,
        SignedPeerEntry LastSigned,
        PeerVersion HighWater,
        ImmutableArray<long> Starts,
        bool Pending,
        bool Forced,
        bool Assigned);
}
