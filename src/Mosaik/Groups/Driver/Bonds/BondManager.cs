using System.Diagnostics.CodeAnalysis;
using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>Opens, accepts and closes a group's bonds, and routes outgoing frames to them.</summary>
/// <remarks>
/// <para>A <i>bond</i> is a connection to another member, on which the group's handshake has succeeded. Members find each other through
/// <i>peer entries</i>: the signed records in which nodes gossip their addresses and groups.</para>
/// <para>All methods run on the group's event loop unless noted otherwise. Connection attempts, handshakes and validations run in background
/// tasks. Their results are posted to the loop and checked again against the current state.</para>
/// </remarks>
internal sealed partial class BondManager
{
    /// <summary>Hints add no more peers once this many are tracked. A hint is a member's report that a peer belongs to the group.</summary>
    internal const int MaxHintedPeers = 4096;

    /// <summary>
    /// The limit for concurrent verifications of received peer entries. Further entries are dropped, because gossip also delivers them.
    /// </summary>
    internal const int MaxPendingVerifications = 64;

    /// <summary>The maximum total size of the peer entries in a handshake message. The whole message is limited to 4 MiB.</summary>
    private const int MaxHandshakeEntryBytes = 3 * 1024 * 1024;

    private readonly GroupContext _context;
    private readonly IBondObserver _observer; // the group's driver, which receives bond events and supplies the state for handshakes

    // Decides which peers to dial and which duplicate bonds to close. It does no I/O: ExecuteDialTableEffects carries out its decisions.
    private readonly BondTableCore _dialTable;
    private readonly TaskSet _tasks;
    private readonly BondList _bonds;
    private readonly LocalTicketCheck _localTickets; // validates this node's own tickets (credentials)
    private readonly MemberDiscoveryCheck _memberDiscovery; // lets a new group bootstrap early once all its members are discovered

    // Why each peer is believed to be a member: its peer entry lists the group (IsListed), or another member has reported it (IsHinted).
    private readonly SortedDictionary<PeerId, PeerEvidence> _membershipEvidence = [];
    private readonly SortedDictionary<PeerId, DialAttempt> _dials = [];
    private GroupRole? _role;
    private long _lastBondNumber;
    private int _pendingVerificationCount;
    private bool _isStopped;

    public BondManager(GroupContext context, IBondObserver observer)
    {
        _context = context;
        _observer = observer;
        _dialTable = new BondTableCore(context.LocalId, context.Random);
        _role = context.Options.AnnouncedRole;
        _tasks = new TaskSet(context.Scheduler);
        _bonds = new BondList(context);
        _memberDiscovery = new MemberDiscoveryCheck(context);
        _localTickets = new LocalTicketCheck(context, _tasks, isValid => SetAuthorized(isValid && !_isDuplicateIdentity));
    }

    /// <summary>The bonds as the application sees them.</summary>
    public GroupBonds PublicView => _bonds.PublicView;

    /// <summary>An immutable snapshot of all bonds, ordered by peer id.</summary>
    public ReadOnlySpan<BondConnection> All => _bonds.All;

    public bool HasMessages
    {
        get
        {
            foreach (var bond in All)
            {
                if (bond.HasMessages)
                    return true;
            }

            return false;
        }
    }

    /// <summary>When <see cref="Advance"/> must be called next, or null if nothing is scheduled.</summary>
    public TimeSpan? NextDeadline => TimeMath.Earliest(TimeMath.Earliest(_dialTable.NextDeadline, _memberDiscovery.NextDeadline), GetNextTicketExpiration());

    /// <summary>
    /// Starts dialing the known members and validating this node's tickets. Called whenever the group starts a new Raft core.
    /// </summary>
    public void Start()
    {
        // Forget the previous members. The node may have switched to a group with the same name but other settings, and therefore another id.
        foreach (var evidence in _membershipEvidence.Values)
            evidence.IsListed = evidence.IsHinted = false;

        // Tell the new Raft core what already keeps this node out of the group.
        if (_isExcluded) // a fault or conflict has suspended this node, or it cannot bond with the other members
            _observer.OnExclusionChanged(isExcluded: true);
        if (_isDuplicateIdentity) // another process runs with this node's identity key
            _observer.OnAuthorizationChanged(isAuthorized: false);

        // The catalog holds all known peer entries. Treat the entries that list this group as changed, so that their peers are dialed.
        var catalog = _context.Discovery.Driver.State;
        OnCatalogChanged(catalog.MembersByGroup.TryGetValue(_context.GroupId, out var listedPeers) ? listedPeers : []);
        _localTickets.StartValidation();
    }

    /// <summary>Runs the periodic checks and starts the dials that are due.</summary>
    public void Advance()
    {
        CheckDuplicateIdentity();
        RevalidateExpiredTickets();
        CloseBondsBelowActiveFeatureLevel(); // these peers do not support the state machine version that the group now uses
        _dialTable.Advance(_context.Now);
        ExecuteDialTableEffects();
        CheckExclusion();

        // This deadline only wakes the loop, so that the group's driver calls AreAllMembersBonded. That call sets a new deadline if needed.
        _memberDiscovery.ClearDeadline();
    }

    public bool TryGet(PeerId peer, [MaybeNullWhen(false)] out BondConnection bond) => _bonds.TryGet(peer, out bond);

    /// <summary>Queues outgoing frames on their bonds until the next <see cref="Flush"/>. Releases the frames and clears the list.</summary>
    /// <param name="frames">The frames.</param>
    /// <param name="gate">
    /// Blocks frames to members whose Raft log has a different origin (history) than the local log. Null blocks nothing.
    /// </param>
    public void Enqueue(List<OutgoingFrame> frames, HistoryGate? gate)
    {
        foreach (var outgoing in frames)
        {
            foreach (var bond in All)
            {
                // While a fault or conflict suspends this member, it sends nothing: its votes and acknowledgements may not be persisted.
                if (outgoing.IsAddressedTo(bond.Number) && !_context.IsSuspended && (gate is null || gate.IsOpen(bond.PeerId, bond.Number)))
                    bond.Enqueue(outgoing.Frame, outgoing.Kind);
            }

            outgoing.Frame.Release();
        }

        frames.Clear();
    }

    /// <inheritdoc cref="BondConnection.Flush"/>
    public void Flush(bool expectsMore)
    {
        foreach (var bond in All)
            bond.Flush(expectsMore);
    }

    public void Close(long bondNumber, CloseCode code)
    {
        foreach (var bond in All)
        {
            if (bond.Number == bondNumber)
                bond.Close(code);
        }
    }

    /// <summary>Removes the closed bonds from <see cref="PublicView"/>, and completes the tasks that wait for them to close.</summary>
    public void PublishClosed() => _bonds.PublishClosed();

    /// <summary>Removes all bonds and fails their waiters, because the group has stopped.</summary>
    public void Terminate(Exception error) => _bonds.Terminate(error);

    /// <summary>Closes all bonds so that they reconnect, because only a handshake can announce this node's new role.</summary>
    public void ReconnectWithRole(GroupRole role)
    {
        _role = role;
        foreach (var dial in _dials.Values)
        {
            dial.Abort(CloseCode.Cancelled);
            _dialTable.OnDialFailed(dial.Peer, dial.Number, isPersistentRejection: false, _context.Now);
        }

        foreach (var bond in All)
        {
            _observer.OnBondDown(bond); // the bond must stop counting toward quorums before it has finished closing
            bond.Close(CloseCode.Cancelled);
        }
    }

    /// <summary>Sends a Departure message on every bond, and stops creating bonds.</summary>
    public Task DepartAsync(CancellationToken cancellationToken)
    {
        // The peer may have accepted a dial already. This code tells it that the bond ends with a departure, so that it awaits no return.
        foreach (var dial in _dials.Values.ToArray())
            dial.Abort(CloseCode.GroupNotFound);
        BeginStop();
        return Task.WhenAll(All.ToArray().Select(b => b.DepartAsync(cancellationToken)));
    }

    /// <summary>Closes all bonds, and stops creating bonds.</summary>
    public void Close()
    {
        BeginStop();
        foreach (var bond in All)
            bond.Close(CloseCode.Cancelled);
    }

    /// <summary>Waits for all background tasks. The loop must either still process posted work or be closed.</summary>
    public ValueTask WhenStoppedAsync() => _tasks.WhenEmptyAsync();

    /// <summary>Removes a closed bond. Returns false if the loop has stopped, so that the bond must complete its own waiters. Thread-safe.</summary>
    public ValueTask<bool> OnClosedAsync(BondConnection bond) => _context.Loop.RunAsync(() => OnClosed(bond));

    private void BeginStop()
    {
        _isStopped = true;
        _dialTable.Stop();
        ExecuteDialTableEffects();
    }

    private void ExecuteDialTableEffects()
    {
        foreach (var effect in _dialTable.TakeEffects())
        {
            switch (effect)
            {
                case BondEffect.StartDial start:
                    StartDial(start.Peer, start.DialNumber);
                    break;
                case BondEffect.AbortDial abort:
                    if (_dials.TryGetValue(abort.Peer, out var dial) && dial.Number == abort.DialNumber)
                        dial.Abort(abort.Code);
                    break;
                case BondEffect.CloseBond close:
                    if (_bonds.TryGet(close.Peer, out var bond) && bond.Number == close.BondNumber)
                        bond.Close(close.Code);
                    break;
            }
        }
    }

    /// <summary>Starts a bond whose handshake has succeeded.</summary>
    private void Register(BondConnection bond, IReadOnlyList<ParsedPeerEntry> entries)
    {
        // The peer entry may have changed during the handshake, and that change is not reported again.
        if (_context.NodeContext.FindPeerEntry(bond.PeerId) is { } entry)
            bond.UpdatePeerEntry(entry);
        _bonds.Add(bond);
        _tasks.Start(bond.RunAsync);
        if (bond.Extension?.Profile.Name is { } name)
            _context.Discovery.Driver.Node.PeerNameReceived?.Invoke(bond.PeerId, name);
        GroupsLog.BondFormed(_context.Logger, _context.GroupId, bond.PeerId);
        AnnounceBond(bond);
        ImportEntries(bond.PeerId, entries);
        var evidence = GetOrAddEvidence(bond.PeerId);
        evidence.Entry ??= bond.Peer;
        EvaluatePeer(bond.PeerId, evidence, contentChanged: false);
        _observer.OnBondUp(bond);
    }

    private void OnClosed(BondConnection bond)
    {
        if (_omittedPeers.Contains(bond.PeerId))
            GroupsLog.SpareBondClosed(_context.Logger, _context.GroupId, bond.PeerId);
        else
            GroupsLog.BondLost(_context.Logger, _context.GroupId, bond.PeerId, bond.FinalCloseCode);
        if (!_bonds.Remove(bond))
            return; // a newer bond has replaced this bond
        _observer.OnBondDown(bond);
        _dialTable.OnBondLost(bond.PeerId, bond.Number, _context.Now);
        if (_membershipEvidence.TryGetValue(bond.PeerId, out var evidence))
        {
            if (bond.HasDeparted)
                evidence.IsHinted = false;
            UpdateDialTarget(bond.PeerId, evidence, entryChanged: false);
        }

        ExecuteDialTableEffects();
    }

    /// <summary>Announces a newly connected member to the other members, so that they also connect to the new member.</summary>
    private void AnnounceBond(BondConnection newBond)
    {
        SharedFrame? frame = null;
        foreach (var bond in All)
        {
            if (bond == newBond || ReliesOnGossip(bond.Peer) || !TryMarkHintSent(bond.Link, newBond.Peer))
                continue;
            frame ??= BondMessage.CreateFrame(BondMessage.BondFormed, newBond.Peer.Bytes);
            bond.Send(frame, FrameKind.Message);
        }

        frame?.Release();
    }

    // If every member announced every bond, the start of a group would have cubic cost. In a large group, gossip alone therefore delivers the
    // members' entries. Rust nodes get all announcements, as their protocol specifies.
    private bool ReliesOnGossip(SignedPeerEntry? receiver) => _membershipEvidence.Count >= _context.NodeContext.Options.MaxMeshSize
        && receiver is { Entry.IsRustPeer: false } && !_context.Options.DisablesExtensions;

    /// <summary>
    /// Records that a member's peer entry is being sent on a link. Returns false if the caller should skip the entry: groups share connections,
    /// and a large entry is sent only once per connection. An entry that does not list this group is never skipped, because the receiver
    /// could not infer the membership from the earlier copy. An entry whose layout the receiver cannot read is always skipped.
    /// </summary>
    private bool TryMarkHintSent(Link link, SignedPeerEntry member) => _context.Discovery.Driver.CanSend(member, link.RemoteId)
        && (_context.NodeContext.SentEntries.TryMarkSent(link, member) || !member.Entry.Groups.Contains(_context.GroupId));

    /// <summary>The peer entries of the bonded members, as many as fit into a handshake message.</summary>
    private List<SignedPeerEntry> CollectMemberEntries(Link link)
    {
        var entries = new List<SignedPeerEntry>();
        var remainingBytes = MaxHandshakeEntryBytes;
        var listsOnlyLeader = ReliesOnGossip(_context.NodeContext.FindPeerEntry(link.RemoteId));
        foreach (var bond in All)
        {
            if (listsOnlyLeader && bond.PeerId != _observer.Leader)
                continue;
            if (bond.Peer.Bytes.Length > remainingBytes || !TryMarkHintSent(link, bond.Peer))
                continue;
            remainingBytes -= bond.Peer.Bytes.Length;
            entries.Add(bond.Peer);
        }

        return entries;
    }

    /// <summary>Creates the extension: the part of the handshake in which .NET nodes announce their role and capabilities.</summary>
    private BondExtension? CreateLocalExtension()
    {
        var capabilities = BondExtension.GetBaseline(_context.RequiresQuorum) | BondExtension.ToCapabilities(_observer.Traits);
        if (_context.ClockSampler is not null)
            capabilities |= BondExtension.ReportsClock;
        if (_context.RequiresQuorum)
            capabilities |= BondExtension.RetainsOnRequest;
        return FilterExtension(new BondExtension(capabilities, _role, _context.Incarnation)
        {
            StartId = _context.StartId, // distinguishes restarts with the same stored incarnation; null if none is stored
            Profile = _observer.Profile, // the settings from which the leader chooses voters, such as the zone
            Layouts = CreateLocalLayoutClaim(), // the schemas of the group's serialized types
            History = _observer.History,
            RestoreSource = _context.RequiresQuorum ? _context.NodeContext.RestoreSource : null,
        });
    }

    /// <summary>Drops the extension if this node emulates the Rust implementation, which neither sends nor reads extensions.</summary>
    private BondExtension? FilterExtension(BondExtension? extension) => _context.Options.DisablesExtensions ? null : extension;

    /// <summary>Returns whether the peer runs an unsupported .NET release, and reports that. A Rust node sends no extension. Thread-safe.</summary>
    private bool RunsUnsupportedRelease(SignedPeerEntry peer, BondExtension? extension)
    {
        if (extension is null || (BondExtension.GetBaseline(_context.RequiresQuorum) & ~extension.Capabilities) == 0)
            return false;
        _context.Discovery.Driver.ReportUnsupportedRelease(peer.Entry);
        return true;
    }

    private bool HasRequiredExtension(BondExtension? extension)
    {
        // A quorum-based group must know whether the peer may vote (Role), whether it has lost its state (Incarnation), and which log it has.
        if (_context.RequiresQuorum)
            return extension is { Role: not null, Incarnation: not null, History: not null };
        return extension is not null || !_context.RequiresPeerExtensions;
    }
}
