namespace Mosaik.Diagnostics;

/// <summary>
/// The former names of renamed metrics and JSON fields. Each value is published under both names, so that existing dashboards and scripts
/// keep working (docs/reference/former-names.md).
/// </summary>
internal static class FormerNames
{
    // JSON fields are listed as "object.field", because a field's former name can depend on the object that contains it.
    private static readonly Dictionary<string, string> ByCurrentName = new(StringComparer.Ordinal)
    {
        ["mosaik.streams.messages.total"] = "mosaik.streams.datums.total",
        ["mosaik.groups.raft.rollbacks"] = "mosaik.groups.raft.reverts",
        ["mosaik.groups.raft.voters"] = "mosaik.groups.raft.committee.voters",
        ["mosaik.groups.raft.non_voters"] = "mosaik.groups.raft.committee.non_voters",
        ["mosaik.groups.raft.members"] = "mosaik.groups.raft.committee.size",
        ["mosaik.collections.merge.conflicts"] = "mosaik.collections.contested",
        ["mosaik.collections.cache.invalidated"] = "mosaik.collections.cache.forgotten",
        ["mosaik.collections.priority_queue.size"] = "mosaik.collections.depq.size",
        ["mosaik.discovery.gossip.connection.attempts"] = "mosaik.discovery.gossip.dials",
        ["status.summary"] = "sentence",
        ["problem.summary"] = "what",
        ["problem.cause"] = "why",
        ["problem.impact"] = "means",
        ["problem.fix"] = "cure",
        ["node.unresponsiveSince"] = "silentSince",
        ["node.reason"] = "why",
        ["node.cpuPercent"] = "processorPercent",
        ["stream.readPerSecond"] = "takenPerSecond",
        ["stream.lag"] = "behind",
        ["group.quorum"] = "votersNeeded",
        ["group.unavailableReason"] = "cannotWrite",
        ["event.cause"] = "why",
        ["event.reportedBy"] = "toldBy",
        ["bench.messages"] = "datums",
    };

    /// <summary>Returns the former name of a metric or of a JSON field ("object.field"), or null if it was never renamed.</summary>
    public static string? Find(string name) => ByCurrentName.GetValueOrDefault(name);

    /// <summary>
    /// Returns the property names to write for a JSON field. A renamed field ("object.field") yields its current and former names. Any
    /// other name is returned unchanged.
    /// </summary>
    public static string[] GetPropertyNames(string field) => Find(field) is { } formerName ? [field.Split('.')[1], formerName] : [field];
}
