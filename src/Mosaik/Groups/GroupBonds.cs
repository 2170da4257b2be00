using System.Collections;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Groups.Protocol.Raft.Meshing;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// The connections (bonds) between this node and the other members of a group, ordered by peer id. The collection is
/// thread-safe, and each enumeration or count reads an immutable snapshot.
/// </summary>
[SuppressMessage("Naming", "CA1710", Justification = "the domain term needs no suffix")]
public sealed class GroupBonds : IReadOnlyCollection<Bond>
{
    private readonly ObservedValue<Snapshot> _snapshot;
    private volatile StrongBox<ImmutableArray<ListedMember>> _indirectMembers = new([]);

    internal GroupBonds(TaskScheduler scheduler, TimeProvider time) =>
        _snapshot = new ObservedValue<Snapshot>(new Snapshot([], 0), scheduler) { Clock = time };

    /// <inheritdoc cref="MeshCore.IndirectMembers"/>
    internal ImmutableArray<ListedMember> IndirectMembers { get => _indirectMembers.Value; set => _indirectMembers = new(value); }

    /// <summary>The other members that are running: those with a bond, and the <see cref="IndirectMembers"/>.</summary>
    internal IEnumerable<PeerId> Members => this.Select(static bond => bond.PeerId).Union(IndirectMembers.Select(static member => member.Peer));

    /// <summary>The <see cref="Members"/> that are not learners. A member that announces no role counts too.</summary>
    internal IEnumerable<PeerId> VotersAndStandbys => this.Where(static bond => bond.Connection.Extension is not { Role: GroupRole.Learner })
        .Select(static bond => bond.PeerId).Union(IndirectMembers.Where(static member => member.CanVote).Select(static member => member.Peer));

    /// <summary>Returns whether a peer is one of the <see cref="Members"/>.</summary>
    internal bool HasMember(PeerId peer) => IndirectMembers.Any(member => member.Peer == peer) || Contains(peer);

    /// <summary>Sets the function that describes the group to waits on these conditions.</summary>
    internal void DescribeWaitsWith(Func<string> describe, GroupWaits waits) => (_snapshot.Describe, _snapshot.Waits) = (describe, waits);

    /// <inheritdoc/>
    public int Count => _snapshot.Current.Bonds.Length;

    /// <summary>Gets whether this node is connected to no other member.</summary>
    public bool IsEmpty => Count == 0;

    /// <summary>Returns whether this node has a bond with a peer.</summary>
    /// <param name="peer">The peer.</param>
    /// <returns>True if the bond exists.</returns>
    public bool Contains(PeerId peer) => TryGet(peer, out _);

    /// <summary>Gets the bond with a peer.</summary>
    /// <param name="peer">The peer.</param>
    /// <param name="bond">The bond, if it exists.</param>
    /// <returns>True if the bond exists.</returns>
    public bool TryGet(PeerId peer, [MaybeNullWhen(false)] out Bond bond)
    {
        bond = _snapshot.Current.Bonds.FirstOrDefault(b => b.PeerId == peer);
        return bond is not null;
    }

    /// <summary>Returns a condition that is met when a bond is added or removed after this call.</summary>
    /// <returns>The condition.</returns>
    public GroupCondition Changed()
    {
        var version = _snapshot.Current.Version;
        return GroupCondition.Create(_snapshot, s => s.Version != version);
    }

    /// <summary>Returns a condition that is met while the list of bonds as a whole satisfies a predicate.</summary>
    /// <param name="predicate">Tests the bonds, ordered by peer id. It must be fast and have no side effects.</param>
    /// <returns>The condition.</returns>
    public GroupCondition WhenAny(Func<IReadOnlyList<Bond>, bool> predicate)
    {
        ArgumentNullException.ThrowIfNull(predicate);
        return GroupCondition.Create(_snapshot, s => predicate(s.Bonds));
    }

    /// <inheritdoc/>
    public IEnumerator<Bond> GetEnumerator() => ((IEnumerable<Bond>)_snapshot.Current.Bonds).GetEnumerator();

    /// <inheritdoc/>
    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    /// <summary>Adds a bond, replacing any bond with the same peer.</summary>
    internal void Add(Bond bond)
    {
        var otherBonds = _snapshot.Current.Bonds.RemoveAll(b => b.PeerId == bond.PeerId);
        Publish(otherBonds.Insert(otherBonds.Count(b => b.PeerId < bond.PeerId), bond));
    }

    internal void Publish(ImmutableArray<Bond> bonds) =>
        _snapshot.Publish(new Snapshot(bonds, _snapshot.Current.Version + 1));

    internal void Fail(Exception error) => _snapshot.Fail(error);

    internal sealed record Snapshot(ImmutableArray<Bond> Bonds, long Version);
}
