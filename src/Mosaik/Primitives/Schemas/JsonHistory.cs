using System.Buffers;
using System.Collections.Immutable;
using System.IO.Compression;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Primitives;

/// <summary>
/// The JSON schemas of the releases whose values may still be stored (docs/protocol/layouts.md#json-compatibility). The history is a role
/// of the data's <see cref="Layout"/>, so it is part of every catalog, directory, handshake and backup. Immutable.
/// </summary>
/// <param name="schemas">The schemas, in the order in which their releases were first deployed.</param>
/// <param name="current">The schema of the release that has recorded the history.</param>
internal sealed class JsonHistory(ImmutableArray<Layout> schemas, Layout current)
{
    private const string RoleName = "json-history";
    private const int MaxSchemas = 64, MaxRenames = 4096, MaxUncompressedBytes = 512 * 1024;
    private const int ReservedBytes = 4096; // leaves room for the enum members that later releases merge into the layout

    public ImmutableArray<Layout> Schemas => schemas;

    public Layout Current => current;

    /// <summary>
    /// The properties to which the current release gives a <see cref="FormerNameAttribute"/>. Its schema cannot show them, because it equals
    /// the schema before the rename.
    /// </summary>
    public ImmutableArray<(string Name, string FormerName)> Renames { get; init; } = [];

    /// <summary>Returns a layout's history, or null if the layout describes no JSON.</summary>
    public static JsonHistory? Read(Layout? layout)
    {
        var role = layout?.FindRole(RoleName);
        var recorded = role?.Default is { } bytes ? Decode(bytes) : null;

        // A version of the library that does not know the role marks it as removed, and records only its own schema.
        return (recorded is null || role is { IsRemoved: true }) && JsonLayout.ExtractSchema(layout) is { } schema
            ? new JsonHistory([schema], schema).Merge(recorded, isOtherNewer: false)
            : recorded;
    }

    /// <summary>Whether the layout's own release records a history.</summary>
    public static bool IsRecordedIn(Layout layout) => layout.FindRole(RoleName) is { IsRemoved: false };

    public static bool IsDamaged(Layout layout) => layout.FindRole(RoleName) is { } role && Decode(role.Default ?? []) is null;

    public static Layout RemoveFrom(Layout layout) => layout.FindRole(RoleName) is { } role ? layout.WithRoles(layout.Roles.Remove(role)) : layout;

    /// <summary>Removes the history and the schema from which <see cref="Read"/> would derive one.</summary>
    public static Layout RemoveSchemasFrom(Layout layout) =>
        layout.WithRoles([.. RemoveFrom(layout).Roles.Select(static role => role with { Default = null })]);

    /// <summary>Returns what the release with the layout <paramref name="local"/> would misread in data with the layout <paramref name="stored"/>.</summary>
    public static List<JsonChange> FindChanges(Layout? local, Layout? stored) =>
        Read(local) is { } release && Read(stored) is { } history ? history.FindChanges(release) : [];

    /// <summary>
    /// Like <see cref="FindChanges(Layout?, Layout?)"/>, but for a log of commands. A member finds an affected command when it applies the log,
    /// so a new release is compared only with the release that has run last. A rollback is a suspicion only if it would round numbers unnoticed.
    /// </summary>
    public static List<JsonChange> FindCommandChanges(Layout local, Layout stored)
    {
        var changes = FindChanges(RemoveFrom(local), RemoveFrom(stored));
        if (changes.Count == 0 || JsonLayout.ExtractSchema(local) is not { } schema || Read(stored)?.Schemas.Contains(schema) != true)
            return changes;
        var reader = JsonSchema.FromLayout(schema);
        return changes.FindAll(change => change is { Kind: JsonChangeKind.Unreadable, Present: { } written }
            && (written.TypeName, reader.Find(written.Path)?.TypeName) is ("Double" or "Decimal", "Single" or "Half") or ("Single", "Half"));
    }

    public JsonHistory Merge(JsonHistory? other, bool isOtherNewer) => other is null || other.Schemas.All(schemas.Contains)
        ? this
        : new([.. isOtherNewer ? schemas.Union(other.Schemas) : other.Schemas.Union(schemas)], current);

    /// <summary>Adds the history to a layout that has none. The oldest schemas are omitted if necessary, and finally the whole history.</summary>
    public Layout AddTo(Layout layout, int maxBytes)
    {
        if (layout.FindRole(JsonLayout.RoleName) is not { } json)
            return layout;
        for (var kept = schemas; ; kept = kept.RemoveAt(kept[0].Equals(current) ? 1 : 0))
        {
            if (kept.Length <= MaxSchemas && Encode(kept, maxBytes) is { } bytes
                && layout.WithRoles(layout.Roles.Add(new(RoleName, json.Type) { Default = bytes })) is var result && result.Encoded.Length <= maxBytes - ReservedBytes)
                return result;
            if (kept.Length == 1)
                return layout;
        }
    }

    /// <summary>Compares a release with every schema. The release that has recorded the history has no changes, whatever preceded it.</summary>
    public List<JsonChange> FindChanges(JsonHistory release)
    {
        var schema = release.Current;
        if (schema.Equals(current))
            return [];
        var (reader, writers) = (JsonSchema.FromLayout(schema), schemas.Select(JsonSchema.FromLayout).ToArray());
        var (isRollback, hasUnknownPast) = (schemas.Contains(schema), !schemas.All(JsonLayout.HasDefaults));
        var running = writers[schemas.IndexOf(current)];
        List<JsonChange> changes = [.. JsonCompatibility.FindLateFormerNames(reader, running, release.Renames)];
        foreach (var i in Enumerable.Range(0, schemas.Length).Reverse().OrderByDescending(i => schemas[i].Equals(current)))
        {
            var isRunning = schemas[i].Equals(current);
            var between = isRunning ? [] : writers[(i + 1)..];
            var accepted = new Lazy<HashSet<string>>(() => [with(StringComparer.Ordinal), .. between.SelectMany(later => JsonCompatibility.GetCauses(later, writers[i]))]);
            foreach (var change in JsonCompatibility.Compare(reader, writers[i], between).Where(change => isRunning || change.Kind != JsonChangeKind.RemovedRequired))
            {
                if (MayVaryAlready(change, running))
                    continue;
                if (!isRollback && change is { Kind: JsonChangeKind.Renamed or JsonChangeKind.Moved, Present: { } lost } && running.HasDropped(lost, reader.IgnoresCase))
                {
                    // The running release has returned to an earlier schema, which may have been a rollback or a deliberate removal.
                    changes.Add(change with { NeedsValue = true });
                }
                else if (!isRollback && !accepted.Value.Contains(change.Cause))
                {
                    changes.Add(change with
                    {
                        IsOngoing = isRunning && !change.NeedsValue,
                        NeedsValue = change is { NeedsValue: true, Absent: { } absent } && !hasUnknownPast && !Array.Exists(writers, writer => writer.Lacks(absent, reader.IgnoresCase)),
                    });
                }
                else if (change.Kind is JsonChangeKind.Unreadable or JsonChangeKind.VaryingDefault)
                {
                    // The change has been deployed before, but a rollback may have written affected values since.
                    changes.Add(change with { NeedsValue = true });
                }
            }
        }

        return [.. changes.OrderBy(static change => change.NeedsValue).DistinctBy(static change => change.Cause, StringComparer.Ordinal)];
    }

    // A default from a coarse clock or a random number may look constant at one start of a program, and vary at the next.
    private static bool MayVaryAlready(JsonChange change, JsonSchema running) =>
        change.Kind == JsonChangeKind.VaryingDefault && running.Find(change.Absent?.Path) is { Default: null, IsRequired: false, IsIgnored: false };

    private static JsonHistory? Decode(byte[] compressed)
    {
        var buffer = ArrayPool<byte>.Shared.Rent(MaxUncompressedBytes);
        try
        {
            if (!BrotliDecoder.TryDecompress(compressed, buffer.AsSpan(0, MaxUncompressedBytes), out var length))
                return null;
            var reader = new PostcardReader(buffer.AsSpan(0, length));
            if (!reader.TryReadUInt32(out var position) || !reader.TryReadCount(1, out var count) || count > MaxSchemas || position >= count)
                return null;
            var decoded = new Layout[count];
            for (var i = 0; i < count; i++)
            {
                if (!reader.TryReadBytes(out var bytes) || Layout.Decode(bytes) is not { Roles.Length: 1 } schema)
                    return null;
                decoded[i] = schema;
            }

            List<(string, string)> renames = [];
            while (renames.Count < MaxRenames && reader.TryReadString(out var name) && reader.TryReadString(out var formerName))
                renames.Add((name, formerName));
            return new([.. decoded.Distinct()], decoded[position]) { Renames = [.. renames] };
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    // Consecutive schemas are nearly equal, so each compresses to a few dozen bytes.
    private byte[]? Encode(ImmutableArray<Layout> kept, int maxBytes)
    {
        var writer = new PostcardWriter([]);
        writer.WriteCount(kept.IndexOf(current));
        writer.WriteCount(kept.Length);
        foreach (var schema in kept)
            writer.WriteBytes(schema.Encoded.Span);
        foreach (var (name, formerName) in Renames)
        {
            writer.WriteString(name);
            writer.WriteString(formerName);
        }

        var bytes = writer.ToArrayAndDispose();
        var compressed = new byte[Math.Min(maxBytes, BrotliEncoder.GetMaxCompressedLength(bytes.Length))];
        return bytes.Length <= MaxUncompressedBytes && BrotliEncoder.TryCompress(bytes, compressed, out var length, quality: 4, window: 17) ? compressed[..length] : null;
    }
}
