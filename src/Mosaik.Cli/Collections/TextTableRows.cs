using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text.Json;
using Mosaik.Codecs.Json;
using Mosaik.Collections;
using Mosaik.Postcard.Layouts;
using Mosaik.Tables.Protocol;

namespace Mosaik.Cli.Collections;

/// <summary>Adapts a table for <c>mosaik table</c>.</summary>
internal sealed class TextTableRows<TKey, TValue>(Table<TKey, TValue> table, TextType<TKey> keys, TextType<TValue> values, CollectionOpener opener)
    : TextCollection(table)
    where TKey : notnull
    where TValue : notnull
{
    public override IEnumerable<TextRow> Rows => Selected.Select(Row);

    public override IEnumerable<TextRow> ExportedRows => Selected.Where(static row => !row.IsEphemeral)
        .Select(row => new TextRow([keys.ToField("key", row.Key), values.ToField("value", row.Value), .. TextField.ExpiryOf(row.Item)]));

    private TableSnapshot<TKey, TValue> Selected
    {
        get
        {
            try
            {
                return opener.Prefix is { } prefix ? table.StartingWith(prefix) : table.Snapshot();
            }
            catch (ArgumentException)
            {
                throw new ToolException($"--prefix needs keys that are strings or whose first member is a string, but the keys are of type {keys.Name}");
            }
        }
    }

    public override void ApplyLayout(Layout? layout)
    {
        if (keys is RawType)
        {
            table.Codec.Order = layout?.FindRole("key") is { } role ? new KeyOrder(layout, role.Type)
                : NamedLayout.Of(keys.WireName) is { } named ? KeyOrder.Of(named)
                : keys.WireName == Primitives.WireNames.Of<Primitives.PeerId>() ? KeyOrder.Of<Primitives.PeerId>()
                : keys.WireName == Primitives.WireNames.Of<Primitives.UniqueId>() ? KeyOrder.Of<Primitives.UniqueId>()
                : throw new ToolException($"the members have not described the key type {keys.Name}; use 'mosaik group export' on a data directory");
        }
    }

    public override TextRow? Find(string key) => table.Find(Parse(key)) is { } row ? Row(row) : null;

    public override async ValueTask<Revision> WriteAsync(string verb, string[] arguments, CancellationToken cancellation)
    {
        var key = Parse(arguments[0]);
        if (verb == "set")
            return await table.SetAsync(key, values.Parse(arguments[1]), opener.Lifetime, cancellation).ConfigureAwait(false);
        await table.RemoveAsync(key, cancellation).ConfigureAwait(false);
        return table.Revision;
    }

    public override Task ImportAsync(ItemImport import, CancellationToken cancellation) => import.RunAsync(
        ["key", "value", TextField.Expiry],
        Read,
        async writes =>
        {
            // Skip expired rows, because writing an expired row would delete an existing row with the same key.
            var now = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();
            import.Expired += writes.RemoveAll(write => write.Lifetime == LifetimeKind.Until && write.Milliseconds <= now);
            foreach (var chunk in writes.Chunk(TableLimits.TransactionRows))
                await table.CommitAsync(new Proposal([], chunk), opener.Options.WriteTimeout, cancellation).ConfigureAwait(false);
            return table.Revision;
        },
        cancellation);

    public override async IAsyncEnumerable<TextChange> WatchAsync([EnumeratorCancellation] CancellationToken cancellation)
    {
        await foreach (var change in table.WatchAsync(default, cancellation).ConfigureAwait(false))
        {
            yield return change.Row is { } row ? new TextChange("set", Row(row))
                : change.Kind == TableChangeKind.Reset ? new TextChange("reset", new TextRow())
                : new TextChange(change.Kind == TableChangeKind.Expired ? "expired" : "removed", new TextRow(keys.ToField("key", change.Key)));
        }
    }

    private static RowLifetime LifetimeOf(JsonElement item) =>
        !item.TryGetProperty(TextField.Expiry, out var json) || json.ValueKind == JsonValueKind.Null ? default
        : ScalarText.NormalizeTime(json, needsZone: true) is { } time
            ? RowLifetime.Until(time.GetDateTimeOffset())
            : throw new FormatException($"'{TextField.Expiry}' must be a time with a zone, such as \"2030-01-31T12:00:00Z\"");

    private TKey Parse(string text)
    {
        var key = keys.Parse(text);
        try
        {
            table.Codec.SortKeyOf(key);
            return key;
        }
        catch (ArgumentException)
        {
            throw new ToolException($"'{text}' is not a valid {keys.Name}");
        }
    }

    private RowWrite Read(JsonElement item)
    {
        var key = keys.Read(item, "key");
        try
        {
            return table.Codec.Set(table.Codec.SortKeyOf(key), key, values.Read(item, "value"), LifetimeOf(item));
        }
        catch (Exception error) when (error is TableLimitException or ArgumentException or CollectionEncodingException)
        {
            throw new FormatException(error.Message.TrimEnd('.'), error);
        }
    }

    private TextRow Row(TableRow<TKey, TValue> row)
    {
        var revision = row.Revision.Value.ToString(CultureInfo.InvariantCulture);
        return new([keys.ToField("key", row.Key), values.ToField("value", row.Value), new("revision", revision, revision) { IsStructured = true }, .. TextField.ExpiryOf(row.Item)]);
    }
}
