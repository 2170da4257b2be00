using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Protocol.Definitions;

namespace Mosaik.Storage.Driver;

/// <summary>Stores a node's groups in its data directory.</summary>
internal sealed class NodeStorage(GroupsContext context, NodeDataDirectory dataDirectory) : INodeStorage
{
    private readonly ClosedGroupAnnouncer _announcer = new(context, dataDirectory);

    public NodeDataDirectory DataDirectory => dataDirectory;

    public RegisteredNames? RegisteredNames { get; } = context.Policy.RegisteredNames is { } names ? new(context, dataDirectory, names) : null;

    public IClusterIdStore ClusterIds { get; } = new ClusterFile(context, dataDirectory);

    public void RememberRenames(IEnumerable<NameRecord> records) => RegisteredNames?.Remember(records);

    public bool TryAnnounceStoredGroups() => _announcer.TryAnnounceStoredGroups();

    public Task AnnounceClosedGroupsAsync(CancellationToken cancellationToken) => _announcer.AnnounceAfterGracePeriodAsync(cancellationToken);

    public IMemberStorage CreateMemberStorage(GroupContext group, Func<bool> isLeaving) => new MemberStorage(group, dataDirectory, isLeaving);

    public Task StopAsync() => RegisteredNames is null ? ClusterIds.StopAsync() : Task.WhenAll(ClusterIds.StopAsync(), RegisteredNames.StopAsync());
}
