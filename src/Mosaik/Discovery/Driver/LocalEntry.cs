using System.Collections.Immutable;
using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>
/// This node's own peer entry: the signed list of its addresses, tags, streams and groups that it publishes to other nodes. Any thread can
/// change it. Changes are visible immediately, and are signed on demand.
/// </summary>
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

    /// <summary>
    /// The maximum total size of the tickets (credentials), in bytes. The ticket limits exclude the library's own metadata tickets: group
    /// definitions, quota usage, functions and consumers.
    /// </summary>
    public const int MaxTicketBytes = 64 * 1024;

    /// <summary>
    /// The size up to which the application can grow the entry, in bytes. It is lower than the size that peers accept, to reserve space for
    /// the signature and for addresses that are added later.
    /// </summary>
    public const int MaxBytes = ParsedPeerEntry.MaxLength - 1024;

    // Supersede and ResetVersionAfterClockJump change the version's start time. IsOwnVersion recognizes this many past start times.
    private const int MaxStartTimes = 64;

    private readonly SecretKey _secretKey;
    private Snapshot _state;

    /// <summary>Creates and signs the first entry. Both timestamps of its version are the current time.</summary>
    public LocalEntry(
        SecretKey secretKey, NetworkId networkId, EndpointAddress address, ImmutableArray<Tag> tags, long nowMs, bool emulatesRust = false,
        EntryLayout layout = EntryLayout.V03)
    {
        _secretKey = secretKey;
        var firstVersion = PeerVersion.CreateInitial(nowMs);
        var entry = (emulatesRust ? PeerEntry.Create(networkId, address, firstVersion) : PeerEntry.CreateLocal(networkId, address, firstVersion))
            .WithLayout(layout)
            .AddTags(DateTimeOffset.UnixEpoch, tags.AsSpan()) // the time is irrelevant, because the next call replaces the version
            .WithVersion(firstVersion);
        if (entry.Bytes.Length > MaxBytes)
            throw new EntryLimitException(entry);
        ProcessStartMs = firstVersion.Start;
        _state = new Snapshot(
            entry, LastSigned: entry.Sign(secretKey), HighWaterMark: firstVersion, StartTimes: [firstVersion.Start],
            NeedsSigning: false, SignEvenIfUnchanged: false, IsVersionAssigned: false);
    }

    /// <summary>Called after every content change, on the thread that made the change. Must not block or throw.</summary>
    public Action? Changed { get; set; }

    /// <summary>The entry with all changes made so far; possibly not signed yet.</summary>
    public PeerEntry Entry => Volatile.Read(ref _state).Entry;

    /// <summary>The greatest version assigned so far.</summary>
    public PeerVersion HighWaterMark => Volatile.Read(ref _state).HighWaterMark;

    /// <summary>
    /// The wall-clock time at which this process started, in Unix milliseconds. Unlike the start time in the version, it never changes.
    /// </summary>
    public long ProcessStartMs { get; }

    public SignedPeerEntry LastSigned => Volatile.Read(ref _state).LastSigned;

    /// <summary>Applies a change. Returns false if the content is unchanged, in which case nothing is signed or announced.</summary>
    public bool Change(Func<PeerEntry, PeerEntry> change)
    {
        while (true)
        {
            var state = Volatile.Read(ref _state);
            var changedEntry = change(state.Entry);
            if (ReferenceEquals(changedEntry, state.Entry) || changedEntry.ContentEquals(state.Entry))
                return false;
            ValidateTicketLimits(changedEntry);
            var keepsLayout = changedEntry.Layout.Kind == state.Entry.Layout.Kind; // a change of the layout must not fail, and fits in the reserve
            if (keepsLayout && changedEntry.Bytes.Length > MaxBytes && GetApplicationDataSize(changedEntry) > GetApplicationDataSize(state.Entry))
                throw new EntryLimitException(changedEntry);
            // If the change restores the last signed content, there is nothing to publish.
            var isReverted = !state.SignEvenIfUnchanged && changedEntry.ContentEquals(state.LastSigned.Entry);
            var nextState = isReverted
                ? state with { Entry = state.LastSigned.Entry, NeedsSigning = false, IsVersionAssigned = false }
                : state with { Entry = changedEntry, NeedsSigning = true, IsVersionAssigned = false };
            if (!TryReplace(state, nextState))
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
            if (!state.IsVersionAssigned || state.Entry.Version != state.HighWaterMark)
            {
                var version = state.HighWaterMark.GetNext(nowMs);
                TryReplace(state, state with { Entry = state.Entry.WithVersion(version), HighWaterMark = version, IsVersionAssigned = true });
                continue;
            }
            var signedEntry = state.Entry.Sign(_secretKey);
            var nextState = state with
            {
                Entry = signedEntry.Entry,
                LastSigned = signedEntry,
                NeedsSigning = false,
                SignEvenIfUnchanged = false,
                IsVersionAssigned = false,
            };
            if (TryReplace(state, nextState))
                return signedEntry;
        }
    }

    /// <summary>Signs the entry with a new version even if its content has not changed. Used for keep-alives.</summary>
    public SignedPeerEntry RenewVersion(long nowMs)
    {
        Update(static state => state with { NeedsSigning = true, SignEvenIfUnchanged = true, IsVersionAssigned = false });
        return Sign(nowMs);
    }

    /// <summary>Returns the answer to a ping: the current entry, signed with a new version. It is neither stored nor announced.</summary>
    public SignedPeerEntry SignForPingResponse(long nowMs)
    {
        var state = ReserveVersion(nowMs);
        return state.Entry.WithVersion(state.HighWaterMark).Sign(_secretKey);
    }

    /// <summary>
    /// Signs an entry with this process's real start time. Send it only to another process that has the same node id, which uses it to
    /// determine which of the two started first.
    /// </summary>
    public SignedPeerEntry SignForDuplicate(long nowMs) =>
        Entry.WithVersion(new PeerVersion(ProcessStartMs, nowMs)).Sign(_secretKey);

    /// <summary>
    /// Signs the entry that an observer (a read-only node) sends in a catalog sync. The entry identifies the observer's network, but its
    /// version is already expired, so that peers do not store it.
    /// </summary>
    public SignedPeerEntry SignAsObserver() => Entry.WithVersion(PeerVersion.ObserverVersion).Sign(_secretKey);

    /// <summary>Whether the version originates from this process, as opposed to another process with the same node id.</summary>
    public bool IsOwnVersion(PeerVersion version)
    {
        var state = Volatile.Read(ref _state);
        return state.StartTimes.Contains(version.Start) && !version.IsNewerThan(state.HighWaterMark);
    }

    /// <summary>Signs a leave notification with a new version.</summary>
    public Departure SignDeparture(DateTimeOffset now) => Departure.Sign(_secretKey, ReserveVersion(now.ToUnixTimeMilliseconds()).HighWaterMark, now);

    /// <summary>Signs the entry with a version greater than <paramref name="foreignVersion"/>, which another process published under this id.</summary>
    public SignedPeerEntry Supersede(PeerVersion foreignVersion, long nowMs)
    {
        Update(state => foreignVersion.IsNewerThan(state.HighWaterMark) ? WithNewStartTime(state, foreignVersion.GetNextAfterRestart(nowMs)) : state);
        return Sign(nowMs);
    }

    /// <summary>
    /// Resets the version after a wall clock jump, as if the process had just started. If the clock was behind, peers could mistake the old
    /// start time for that of a process that has already left. If the clock was ahead, all further versions would be dated in the future
    /// until real time catches up.
    /// </summary>
    public SignedPeerEntry ResetVersionAfterClockJump(long nowMs)
    {
        Update(state => WithNewStartTime(state, state.HighWaterMark.GetNextAfterRestart(nowMs)));
        return Sign(nowMs);
    }

    private Snapshot ReserveVersion(long nowMs) => Update(state => state with { HighWaterMark = state.HighWaterMark.GetNext(nowMs) });

    /// <summary>Changes the state atomically, and returns the new state.</summary>
    private Snapshot Update(Func<Snapshot, Snapshot> change)
    {
        while (true)
        {
            var state = Volatile.Read(ref _state);
            var nextState = change(state);
            if (TryReplace(state, nextState))
                return nextState;
        }
    }

    private static Snapshot WithNewStartTime(Snapshot state, PeerVersion version) => state with
    {
        Entry = state.Entry.WithVersion(version),
        HighWaterMark = version,
        StartTimes = [.. state.StartTimes.TakeLast(MaxStartTimes - 1), version.Start],
        NeedsSigning = true,
        SignEvenIfUnchanged = true,
        IsVersionAssigned = true,
    };

    /// <summary>
    /// Returns the size of the encoded entry from the tags onward: the tags, streams, groups and tickets. The size limit rejects a change
    /// only if it increases this size, so address changes and removals always succeed.
    /// </summary>
    private static int GetApplicationDataSize(PeerEntry entry) => entry.Layout.Length - entry.Layout.Tags.CountStart;

    private static void ValidateTicketLimits(PeerEntry entry)
    {
        if (entry.Layout.TicketCount == 0)
            return;
        var tickets = entry.Tickets.Values.ToList();
        var (count, bytes) = (tickets.Count, tickets.Sum(static t => (long)t.Data.Length));
        if (count > MaxTickets || bytes > MaxTicketBytes)
            throw new TicketLimitException(count, bytes);
    }

    private bool TryReplace(Snapshot state, Snapshot nextState) =>
        ReferenceEquals(Interlocked.CompareExchange(ref _state, nextState, state), state);

    /// <param name="Entry">The entry with all changes.</param>
    /// <param name="LastSigned">The last signed entry, which equals <paramref name="Entry"/> unless changes are pending.</param>
    /// <param name="HighWaterMark">The greatest version assigned.</param>
    /// <param name="StartTimes">The start times that this process has used in versions, oldest first.</param>
    /// <param name="NeedsSigning">Whether the entry needs to be signed.</param>
    /// <param name="SignEvenIfUnchanged">Whether to sign the entry even if its content is unchanged.</param>
    /// <param name="IsVersionAssigned">Whether the entry already has the version that it will be signed with.</param>
    private sealed record Snapshot(
        PeerEntry Entry,
        SignedPeerEntry LastSigned,
        PeerVersion HighWaterMark,
        ImmutableArray<long> StartTimes,
        bool NeedsSigning,
        bool SignEvenIfUnchanged,
        bool IsVersionAssigned);
}
