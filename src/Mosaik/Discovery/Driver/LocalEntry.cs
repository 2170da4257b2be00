using System.Collections.Immutable;
using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>This node's own peer entry. Any thread can change it. Changes are visible immediately, and are signed on demand.</summary>
/// <remarks>
/// <para>The state is one immutable object that is replaced by compare-and-swap. No lock is held while signing, so changes never wait for a
/// signature.</para>
/// <para>A version is a pair of timestamps: the process start time and the update time. The high-water mark is the greatest version that
/// this process has used in a published entry, ping response or leave notification. Every new version is greater than the mark. A changed
/// entry gets its version only when it is signed, so a burst of changes needs only one version and one signature.</para>
/// <para>This class has no timer. The discovery driver calls <see cref="Sign"/> shortly after a change.</para>
/// </remarks>
internal sealed class LocalEntry
{
    public const int MaxTickets = 16;

    /// <summary>The maximum total size of all tickets, in bytes.</summary>
    public const int MaxTicketBytes = 64 * 1024;

    /// <summary>
    /// The size up to which the application can grow the entry, in bytes. It is lower than the size that peers accept, to reserve space for
    /// the signature and for addresses that are added later.
    /// </summary>
    public const int MaxBytes = ParsedPeerEntry.MaxLength - 1024;

    private const int MaxStartTimes = 64;

    private readonly SecretKey _secretKey;
    private Snapshot _state;

    /// <summary>Creates and signs the first entry. Both timestamps of its version are the current time.</summary>
    public LocalEntry(
        SecretKey secretKey, NetworkId networkId, EndpointAddress address, ImmutableArray<Tag> tags, long nowMs, bool emulatesRust = false)
    {
        _secretKey = secretKey;
        var first = PeerVersion.First(nowMs);
        var entry = (emulatesRust ? PeerEntry.Create(networkId, address, first) : PeerEntry.CreateOwn(networkId, address, first))
            .AddTags(DateTimeOffset.UnixEpoch, tags.AsSpan())
            .WithVersion(first);
        if (entry.Bytes.Length > MaxBytes)
            throw new EntryLimitException(entry);
        FirstStart = first.Start;
        _state = new Snapshot(entry, entry.Sign(secretKey), first, [first.Start], NeedsSigning: false, SignEvenIfUnchanged: false, HasFinalVersion: false);
    }

    /// <summary>Called after every content change, on the thread that made the change. Must not block or throw.</summary>
    public Action? Changed { get; set; }

    /// <summary>The entry with all changes made so far; possibly not signed yet.</summary>
    public PeerEntry Entry => Volatile.Read(ref _state).Entry;

    /// <summary>The greatest version assigned so far.</summary>
    public PeerVersion HighWater => Volatile.Read(ref _state).HighWater;

    /// <summary>
    /// The wall-clock time at which this process started, in Unix milliseconds. Unlike the start time in the version, it never changes.
    /// </summary>
    public long FirstStart { get; }

    public SignedPeerEntry LastSigned => Volatile.Read(ref _state).LastSigned;

    /// <summary>Applies a change. Returns false if the content is unchanged, in which case nothing is signed or announced.</summary>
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
            // If the change restores the last signed content, there is nothing to publish.
            var undone = !state.SignEvenIfUnchanged && changed.ContentEquals(state.LastSigned.Entry);
            var next = undone
                ? state with { Entry = state.LastSigned.Entry, NeedsSigning = false, HasFinalVersion = false }
                : state with { Entry = changed, NeedsSigning = true, HasFinalVersion = false };
            if (!TryReplace(state, next))
                continue;
            Changed?.Invoke();
            return true;
        }
    }

    /// <summary>Returns the signed entry, signing it first if changes are pending.</summary>
    public SignedPeerEntry Sign(long nowMs)
    {
        while (true)
        {
            var state = Volatile.Read(ref _state);
            if (!state.NeedsSigning)
                return state.LastSigned;
            // Assign a new version if the entry has none yet, or if a ping response or leave notification has since used a greater version.
            if (!state.HasFinalVersion || state.Entry.Version != state.HighWater)
            {
                var version = state.HighWater.Next(nowMs);
                TryReplace(state, state with { Entry = state.Entry.WithVersion(version), HighWater = version, HasFinalVersion = true });
                continue;
            }
            var signed = state.Entry.Sign(_secretKey);
            var next = state with { Entry = signed.Entry, LastSigned = signed, NeedsSigning = false, SignEvenIfUnchanged = false, HasFinalVersion = false };
            if (TryReplace(state, next))
                return signed;
        }
    }

    /// <summary>Signs the entry with a new version even if its content has not changed. Used for keep-alives.</summary>
    public SignedPeerEntry RenewVersion(long nowMs)
    {
        while (true)
        {
            var state = Volatile.Read(ref _state);
            if (TryReplace(state, state with { NeedsSigning = true, SignEvenIfUnchanged = true, HasFinalVersion = false }))
                return Sign(nowMs);
        }
    }

    /// <summary>Signs the current content with a new version for a ping response. The result is neither stored nor announced.</summary>
    public SignedPeerEntry SignForPingResponse(long nowMs)
    {
        while (true)
        {
            var state = Volatile.Read(ref _state);
            var version = state.HighWater.Next(nowMs);
            if (TryReplace(state, state with { HighWater = version }))
                return state.Entry.WithVersion(version).Sign(_secretKey);
        }
    }

    /// <summary>Signs an entry with this process's real start time. Send it only to another process that has the same node id.</summary>
    public SignedPeerEntry SignForDuplicate(long nowMs) =>
        Entry.WithVersion(new PeerVersion(FirstStart, nowMs)).Sign(_secretKey);

    /// <summary>
    /// Signs the entry that an observer (a read-only node) sends in a catalog sync. The entry identifies the observer's network, but its
    /// version is already expired, so that peers do not store it.
    /// </summary>
    public SignedPeerEntry SignAsObserver() => Entry.WithVersion(PeerVersion.OfObserver).Sign(_secretKey);

    /// <summary>Whether the version originates from this process, as opposed to another process with the same node id.</summary>
    public bool IsOwnVersion(PeerVersion version)
    {
        var state = Volatile.Read(ref _state);
        return state.StartTimes.Contains(version.Start) && !version.IsNewerThan(state.HighWater);
    }

    /// <summary>Signs a leave notification with a new version.</summary>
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

    /// <summary>Signs the entry with a version greater than <paramref name="foreign"/>, which another process published under this id.</summary>
    public SignedPeerEntry Supersede(PeerVersion foreign, long nowMs)
    {
        while (true)
        {
            var state = Volatile.Read(ref _state);
            if (!foreign.IsNewerThan(state.HighWater) || TryRestartVersion(state, foreign.NextRun(nowMs)))
                return Sign(nowMs);
        }
    }

    /// <summary>
    /// Resets the version after a wall clock jump, as if the process had just started. If the clock was behind, peers could mistake the old
    /// start time for that of a process that has already left. If the clock was ahead, all further versions would be dated in the future
    /// until real time catches up.
    /// </summary>
    public SignedPeerEntry RestartVersion(long nowMs)
    {
        while (true)
        {
            var state = Volatile.Read(ref _state);
            if (TryRestartVersion(state, state.HighWater.NextRun(nowMs)))
                return Sign(nowMs);
        }
    }

    private bool TryRestartVersion(Snapshot state, PeerVersion version) => TryReplace(state, state with
    {
        Entry = state.Entry.WithVersion(version),
        HighWater = version,
        StartTimes = [.. state.StartTimes.TakeLast(MaxStartTimes - 1), version.Start],
        NeedsSigning = true,
        SignEvenIfUnchanged = true,
        HasFinalVersion = true,
    });

    /// <summary>
    /// Returns the encoded size of the tags, streams, groups and tickets. The size limit rejects a change only if it increases this size,
    /// so address changes and removals always succeed.
    /// </summary>
    private static int ListedBytes(PeerEntry entry) => entry.Layout.Length - entry.Layout.Tags.CountStart;

    private static void CheckTickets(PeerEntry entry)
    {
        if (entry.Layout.TicketCount == 0)
            return;
        var tickets = entry.Tickets.Values.Where(static t => t.Class != Descriptions.GroupDefinitions && t.Class != Descriptions.QuotaUsage).ToList();
        var (count, bytes) = (tickets.Count, tickets.Sum(static t => (long)t.Data.Length));
        if (count > MaxTickets || bytes > MaxTicketBytes)
            throw new TicketLimitException(count, bytes);
    }

    private bool TryReplace(Snapshot state, Snapshot next) =>
        ReferenceEquals(Interlocked.CompareExchange(ref _state, next, state), state);

    /// <param name="Entry">The entry with all changes.</param>
    /// <param name="LastSigned">The last signed entry, which equals <paramref name="Entry"/> unless changes are pending.</param>
    /// <param name="HighWater">The greatest version assigned.</param>
    /// <param name="StartTimes">The start times that this process has used in versions, oldest first.</param>
    /// <param name="NeedsSigning">Whether the entry needs to be signed.</param>
    /// <param name="SignEvenIfUnchanged">Whether to sign the entry even if its content is unchanged.</param>
    /// <param name="HasFinalVersion">Whether the entry already has the version that it will be signed with.</param>
    private sealed record Snapshot(
        PeerEntry Entry,
        SignedPeerEntry LastSigned,
        PeerVersion HighWater,
        ImmutableArray<long> StartTimes,
        bool NeedsSigning,
        bool SignEvenIfUnchanged,
        bool HasFinalVersion);
}
