using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>Log messages about finding a group by its name, and about rejoining it; event ids 4200 to 4229 and 4350 to 4389.</summary>
internal static partial class DefinitionsLog
{
    [LoggerMessage(4200, LogLevel.Information,
        "Group {Group:N}: this node is configured with {Configured} and joins the existing group, which was "
        + "bootstrapped with {Existing}.", EventName = "Adopted")]
    public static partial void AdoptedExistingSettings(ILogger logger, GroupId group, string configured, string existing);

    [LoggerMessage(4201, LogLevel.Error, "Group {Group:N} is suspended on this node and accepts no calls: {Reason}.", EventName = "Conflict")]
    public static partial void SuspendedByConflict(ILogger logger, GroupId group, string reason);

    [LoggerMessage(9473, LogLevel.Information, "Group {Group:N}: this reader has adopted the settings of the writers, {Settings}.")]
    public static partial void AdoptedWriterSettings(ILogger logger, GroupId group, string settings);

    [LoggerMessage(9474, LogLevel.Warning,
        "Group {Group:N}: peer {Peer:N} cannot join, because its definition differs. It opens {Theirs}, and this node has {Ours}. "
        + "Event 4201 on that peer says what to change.")]
    public static partial void PeerSuspendedByConflict(ILogger logger, GroupId group, PeerId peer, string theirs, string ours);

    [LoggerMessage(4202, LogLevel.Warning, "Group {Group:N} is suspended on this node: {Reason}.")]
    public static partial void Rejoining(ILogger logger, GroupId group, string reason);

    [LoggerMessage(4203, LogLevel.Information, "Group {Group:N} is no longer suspended on this node.")]
    public static partial void Resumed(ILogger logger, GroupId group);

    [LoggerMessage(EventId = 4204, Message = "Group {Group:N} has no leader: {Reason}.")]
    public static partial void BootstrapWaits(ILogger logger, LogLevel level, GroupId group, string reason);

    // The group ran without a quorum (Safety.Available) and now requires one, so its old log was converted into the new group's first state.
    [LoggerMessage(4205, LogLevel.Information,
        "Group {Group:N}: this node has the latest data from the time without a quorum (up to {Last}) and bootstraps the group with it. " +
        "The old directory '{Folder}' is kept, and you can delete it on all replicas once they are ready.", EventName = "Converted")]
    public static partial void BootstrappedFromConvertedData(ILogger logger, GroupId group, LogCursor last, string folder);

    [LoggerMessage(4207, LogLevel.Warning,
        "The groups in '{Folder}' cannot be listed, so other nodes do not learn which closed groups this node stores. Check the disk and its permissions.")]
    public static partial void DirectoryNotListed(ILogger logger, Exception error, string folder);

    [LoggerMessage(4380, LogLevel.Warning, "Group {Group:N} may start without its earlier data, because {Cause}. {Fix}.")]
    public static partial void DataLeftBehind(ILogger logger, GroupId group, string cause, string fix);

    [LoggerMessage(4381, LogLevel.Warning,
        "The registered names cannot be stored in '{Folder}', so this node may miss a rename in the next release. Check the disk and its permissions.")]
    public static partial void NamesNotStored(ILogger logger, Exception error, string folder);

    [LoggerMessage(4350, LogLevel.Information,
        "The cluster id is {ClusterId}. In production, set Mosaik:ClusterId to it, so that replicas that cannot reach the cluster never start empty.")]
    public static partial void ClusterIdKnown(ILogger logger, Guid clusterId);

    [LoggerMessage(4351, LogLevel.Warning,
        "Group {Group:N}: this node no longer waits for an answer from {Peers}, and may bootstrap the group empty. If the group exists there, " +
        "the two will conflict. Correct Mosaik:Peers or the firewall.")]
    public static partial void BootstrapsWithoutPeers(ILogger logger, GroupId group, string peers);

    [LoggerMessage(9470, LogLevel.Warning,
        "Group {Group:N}: this node has had no answer from {Peers} within {Timeout}, and may bootstrap the group empty. If the group exists " +
        "elsewhere, the writes of one side are merged or rolled back when the sides meet. Check the peers and the firewall, or set Replicas.")]
    public static partial void DiscoveryTimedOut(ILogger logger, GroupId group, string peers, TimeSpan timeout);

    [LoggerMessage(4352, LogLevel.Warning, "The cluster id cannot be stored in '{Folder}'. This node keeps retrying. Check the disk and its permissions.")]
    public static partial void ClusterIdNotStored(ILogger logger, Exception error, string folder);

    [LoggerMessage(9486, LogLevel.Warning,
        "The cluster id cannot be written to {Record}, so replicas that lose all their volumes could start empty. This node keeps retrying. " +
        "Let the service write to that record, or set Mosaik:ClusterId. The cause: {Cause}")]
    public static partial void ClusterIdNotRecorded(ILogger logger, string record, string cause);

    [LoggerMessage(4353, LogLevel.Warning,
        "Peer {Peer:N} belongs to cluster {ClusterId}, which is not the one in Mosaik:ClusterId, so this node shares no group with it. " +
        "Correct Mosaik:Peers, and give each cluster its own network key.", EventName = "OtherCluster")]
    public static partial void PeerInOtherCluster(ILogger logger, PeerId peer, Guid clusterId);
}
