using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Layouts;

/// <summary>
/// Finds the part of a logged command that another release has added, and that this release does not know
/// (docs/protocol/layouts.md#commands-of-another-release). Such a command proves that an addition was used before a rollback. Immutable.
/// </summary>
internal sealed class ForeignCommands
{
    private readonly GroupLayouts _local;
    private readonly JsonDifference[] _jsonWriters, _jsonWritersWithAdditions;

    /// <param name="local">The layouts of this release.</param>
    /// <param name="record">The merged layout of all releases that may have written the log.</param>
    public ForeignCommands(GroupLayouts local, Layout record)
    {
        (_local, Record) = (local, record);
        _jsonWriters = FindJsonWriters(record, local.JsonCommands);
        _jsonWritersWithAdditions = Array.FindAll(_jsonWriters, static difference => difference.HasAdditions);
        MaySkip = _jsonWritersWithAdditions.Length > 0 || GetFields(record).Any(static field => field.IsRemoved);
    }

    public Layout Record { get; }

    /// <summary>Whether this release may decode a command of another release without noticing a part of it.</summary>
    public bool MaySkip { get; }

    /// <summary>Whether the release that has written a record lacks a part of another release in that record.</summary>
    public static bool HasUnknownParts(Layout record) =>
        GetFields(record).Any(static field => field.IsRemoved)
        || Array.Exists(FindJsonWriters(record, JsonLayout.ExtractSchema(record)), static difference => difference.HasAdditions);

    /// <summary>Returns the fields of the outermost records of postcard commands, which are the only fields that a release can add.</summary>
    public static IEnumerable<LayoutMember> GetFields(Layout layout)
    {
        if (layout.FindRole(GroupLayouts.CommandRole) is not { } role)
            return [];
        var root = layout.Nodes[role.Type];
        var records = root.Kind == NodeKind.Union ? root.Members.Where(static subclass => !subclass.IsRemoved).Select(subclass => layout.Nodes[subclass.Type]) : [root];
        return records.Where(static node => node.Kind == NodeKind.Record).SelectMany(static node => node.Members);
    }

    /// <summary>Returns the unknown part of a command without its headers, or null.</summary>
    /// <param name="command">The command.</param>
    /// <param name="isDecoded">Whether this release has decoded the command, so that the part can only have been skipped.</param>
    public string? FindUnknownPart(ReadOnlySpan<byte> command, bool isDecoded)
    {
        UnknownPart? found = null;
        foreach (var difference in isDecoded ? _jsonWritersWithAdditions : _jsonWriters)
            found = found is { IsUnreadable: true } ? found : difference.FindUnknownPart(command) ?? found;
        return _local.PostcardCommands is { } converter ? FindPostcardPart(command, converter, isDecoded) : found?.Name;
    }

    private static JsonDifference[] FindJsonWriters(Layout record, Layout? reader)
    {
        if (reader is null)
            return [];
        var defaults = new JsonDefaultTable(record);
        return [.. (JsonHistory.Read(record)?.Schemas ?? []).Where(other => !other.Equals(reader)).Select(other => new JsonDifference(other, reader, defaults))];
    }

    private string? FindPostcardPart(ReadOnlySpan<byte> command, PostcardConverter converter, bool isDecoded)
    {
        var node = Record.Nodes[Record.Roles[0].Type];
        var reader = new PostcardReader(command);
        if (node.Kind == NodeKind.Union && reader.TryReadUInt32(out var tag) && node.Members.FirstOrDefault(member => member.Tag == tag) is { } subclass)
        {
            if (subclass.IsRemoved)
                return $"{node.Name}.{subclass.Name}";
            node = Record.Nodes[subclass.Type];
        }

        // This release cannot parse the rest of an undecodable command, so it can only name a candidate.
        if (!isDecoded)
        {
            return Record.Nodes.Where(static type => type.IsTagged).SelectMany(static type => type.Members.Where(static member => member.IsRemoved)
                .Select(member => $"an addition such as {type.Name}.{member.Name}")).LastOrDefault();
        }

        // The unknown fields follow the known ones. A command that ends early is from a release that has even fewer fields.
        reader = new PostcardReader(command);
        var rest = node.Kind == NodeKind.Record && converter.TrySkip(ref reader) ? reader.Unread : [];
        foreach (var field in node.Members.Where(static member => member.IsRemoved))
        {
            if (rest.IsEmpty)
                break;
            if (field.Default is not { } value || !rest.StartsWith(value))
                return $"{node.Name}.{field.Name}";
            rest = rest[value.Length..];
        }

        return null;
    }
}
