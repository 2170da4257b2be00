using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>A table or index of a database, and the members that declare it.</summary>
/// <param name="Details">The report of the leader, or of the most current member.</param>
/// <param name="DeclaredBy">The members whose releases declare the table or index.</param>
/// <param name="UnknownMembers">The members that have not reported the table or index, and may therefore declare it too.</param>
internal sealed record SchemaView(SchemaObject Details, IReadOnlyList<PeerId> DeclaredBy, IReadOnlyList<PeerId> UnknownMembers)
{
    public bool IsUndeclared => DeclaredBy.Count == 0 && UnknownMembers.Count == 0;

    /// <summary>Whether the table or index is undeclared, and has no rows that a declared table lacks.</summary>
    public bool IsUnused => IsUndeclared && Details.State != SchemaObject.Unopened;

    public string Summary => IsUnused ? $"{Details.Summary}, unused" : Details.Summary;

    /// <summary>Lists each table, followed by its indexes. The result is empty if the group is no database.</summary>
    public static List<SchemaView> Build(GroupId id, NodeDetails? representative, List<ObservedNode> members, IEnumerable<PeerId> voters)
    {
        if (Find(representative) is not [_, ..] objects)
            return [];
        var peers = members.Select(static member => member.Id).Union(voters).ToList();
        var reports = members.SelectMany(member => Find(member.CurrentSample?.Report.Details), static (member, item) => (Peer: member.Id, Item: item))
            .ToLookup(static report => report.Item.Id);
        return
        [
            .. objects.OrderBy(static item => item.Table, StringComparer.Ordinal).ThenBy(static item => item.Index, StringComparer.Ordinal).Select(item => new SchemaView(
                item, [.. from report in reports[item.Id] where report.Item.IsDeclared select report.Peer],
                [.. peers.Except(reports[item.Id].Select(static report => report.Peer))])),
        ];

        SchemaObject[] Find(NodeDetails? details) => details?.Databases.FirstOrDefault(database => database.Id == id).Objects ?? [];
    }
}
