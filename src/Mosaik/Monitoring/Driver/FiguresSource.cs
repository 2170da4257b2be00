using System.Reflection;
using Mosaik.Collections;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Groups.Driver.Telling;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Monitoring.Driver;

/// <summary>Puts together what a node tells: nothing is counted for it.</summary>
internal sealed class FiguresSource(
    TimeProvider timeProvider, NetworkDiscovery discovery, NetworkStreams streams, NetworkGroups groups, NetworkCollections collections)
{
    private static readonly string Version =
        typeof(FiguresSource).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion.Split('+')[0] ?? "";

    private readonly long _startedAt = timeProvider.GetTimestamp();

    /// <summary>The figures of this moment.</summary>
    public NodeFigures Read() => new()
    {
        Peer = discovery.Driver.Node.Id,
        Uptime = timeProvider.GetElapsedTime(_startedAt),
        Version = Version,
        Streams =
        [
            .. streams.Tallies().Select(static t => new StreamFigures
            {
                Id = t.Stream,
                Datum = NameOf(t.Datum),
                IsProducer = t.IsProducer,
                Connected = t.Connected,
                Datums = t.Datums,
                Bytes = t.Bytes,
                Missed = t.Missed,
            }),
        ],
        Groups = [.. discovery.Driver.Local.Entry.Groups.Select(Describe).OfType<GroupFigures>()],
        Bonds = discovery.Driver.Local.Entry.Groups.ToDictionary(static id => id, BondsOf),
    };

    /// <summary>The other nodes whose entries list a group.</summary>
    public IEnumerable<PeerId> MembersOf(GroupId id) => discovery.Catalog.PeersOf(id).Select(static peer => peer.Id);

    private IReadOnlyList<PeerId> BondsOf(GroupId id) => [.. groups.Find(id)?.Bonds.Select(static bond => bond.PeerId) ?? []];

    private GroupFigures? Describe(GroupId id)
    {
        if (groups.Find(id) is not { } group)
            return null; // it is being left
        var status = group.Status.Current;
        var collection = collections.Describe(id);
        return new GroupFigures
        {
            Id = id,
            Machine = collection is { } c ? $"{c.Kind}<{string.Join(", ", c.Types.Select(NameOf))}>" : NameOf(group.MachineType),
            Role = status.IsVoter ? GroupRole.Voter : GroupRole.Learner,
            IsOnline = status.IsOnline,
            Leader = status.Leader,
            Committed = status.Committed.Index,
            LogEnd = status.Log.Index,
            Bonds = group.Bonds.Count,
            Store = collection?.Store,
            Items = collection?.Items,
            MissingVoters = AttendanceText.Of(status.Core),
            Keeping = status.Voters.Count > 0 || group.Disk is not null
                ? new KeepingFigures([.. status.Voters.Select(static voter => voter.PeerId)], group.Disk)
                : null,
        };
    }

    /// <summary>A type as C# writes it, without its namespace.</summary>
    private static string NameOf(Type? type)
    {
        if (type is null)
            return "";
        if (type.GetElementType() is { } element)
            return $"{NameOf(element)}[{new string(',', type.GetArrayRank() - 1)}]";
        var name = type.Name.Split('`')[0];
        return type.IsGenericType ? $"{name}<{string.Join(", ", type.GenericTypeArguments.Select(NameOf))}>" : name;
    }
}
