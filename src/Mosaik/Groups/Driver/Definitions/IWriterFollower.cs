using Mosaik.Groups.Protocol.Definitions;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>The owner of a group that may only be read, and whose settings the application has left open. Thread-safe.</summary>
internal interface IWriterFollower
{
    /// <summary>Whether the owner would move to the writers' group. Its own group is then no evidence that the application wants these settings.</summary>
    bool FollowsWriters { get; }

    /// <summary>Joins the writers' group and leaves its current group. Returns false if their settings cannot be adopted.</summary>
    bool TryFollow(DiscoveredGroup group);
}
