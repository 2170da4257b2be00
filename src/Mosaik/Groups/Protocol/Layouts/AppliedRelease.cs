using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Layouts;

/// <summary>
/// States that a release has already applied the start of a log (docs/protocol/layouts.md#logs-of-mosaik-03). Mosaik 0.3 could let a release skip the
/// values that it did not know, so those values are not part of the state, and no later release has to know them. Immutable.
/// </summary>
/// <param name="LastIndex">The index of the last applied entry, or <see cref="Unknown"/>.</param>
/// <param name="Types">The layout of that release alone, or null if it is too large to record.</param>
internal sealed record AppliedRelease(ulong LastIndex, Layout? Types)
{
    /// <summary>The <see cref="LastIndex"/> until the member has the log that the statement is about.</summary>
    public const ulong Unknown = ulong.MaxValue;

    private const string RoleName = "applied";

    public static AppliedRelease None { get; } = new(0, Types: null);

    /// <summary>Returns the statement of a member's record, which is in a directory, a backup or a peer's claim.</summary>
    /// <param name="record">The record.</param>
    /// <param name="mayBeLenient">Whether the record's release may skip values. A release that does not would have added the role.</param>
    public static AppliedRelease Read(Layout record, bool mayBeLenient)
    {
        if (record.FindRole(RoleName) is not { IsRemoved: false } role)
            return mayBeLenient && ForeignCommands.HasUnknownParts(record) ? new(Unknown, GetOwnTypes(record)) : None;
        var reader = new PostcardReader(role.Default);
        return reader.TryReadUInt64(out var index) && reader.TryReadBytes(out var types) ? new(index, Layout.Decode(types)) : None;
    }

    public static Layout RemoveFrom(Layout record) => record.FindRole(RoleName) is { } role ? record.WithRoles(record.Roles.Remove(role)) : record;

    /// <summary>Adds the statement to a record that has none.</summary>
    public Layout AddTo(Layout record)
    {
        var writer = new PostcardWriter([]);
        writer.WriteUInt64(LastIndex);
        writer.WriteBytes(Types is not null && record.Encoded.Length + Types.Encoded.Length <= GroupLayouts.MaxBytes ? Types.Encoded.Span : []);
        return record.WithRoles(record.Roles.Add(new(RoleName, record.Roles[0].Type) { Default = writer.ToArrayAndDispose() }));
    }

    /// <summary>Returns the statement that covers more of the log.</summary>
    public AppliedRelease Merge(AppliedRelease other) => other.LastIndex > LastIndex ? other : this;

    /// <summary>Replaces an unknown <see cref="LastIndex"/>, so that all later commands are checked against every release.</summary>
    public AppliedRelease EndAt(ulong index) => LastIndex == Unknown ? this with { LastIndex = index } : this;

    /// <summary>Returns the check of the applied commands: a release must know only what the release that has applied them knew.</summary>
    public ForeignCommands CreateCheck(GroupLayouts local) =>
        new(local, Types is not null && local.Data.FindConflict(Types, keysMayGrow: true) is null ? new LayoutRecord(local.Data).Merge(Types).Layout : local.Data);

    private static Layout GetOwnTypes(Layout record) => new(
    [
        .. JsonHistory.RemoveFrom(RemoveFrom(record)).Nodes
            .Select(static node => node.Kind == NodeKind.Record ? node with { Members = node.Members.RemoveAll(static member => member.IsRemoved) } : node),
    ]);
}
