using System.Globalization;
using System.Text.Json;
using Mosaik.Cli.Values;
using Mosaik.Codecs.Json;
using Mosaik.Collections;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Cli.Collections;

/// <summary>Converts between the text input and output of <c>mosaik table</c> and a typed, replicated table, whose rows are sorted by key.</summary>
/// <remarks><c>opener</c> holds the command's options, such as the key prefix and the time to live.</remarks>
internal sealed class TextTableAdapter<TKey, TValue>(Table<TKey, TValue> table, TextType<TKey> keyType, TextType<TValue> valueType, CollectionOpener opener)
    : TextCollection(table)
    where TKey : notnull
    where TValue : notnull
{
    private KeyTextParser _keyParser = null!; // ApplyLayout runs before any row is read
    private RequiredMembers? _requiredMembers; // null unless the values have a JSON schema

    public override IEnumerable<TextRow> Rows => SelectedRows.Select(CreateRow);

    // Ephemeral rows are not exported, because they exist only as long as the process that wrote them.
    public override IEnumerable<TextRow> ExportedRows => SelectedRows.Where(static row => !row.IsEphemeral)
        .Select(row => new TextRow([keyType.ToField("key", row.Key), valueType.ToField("value", row.Value), .. TextField.CreateExpiryFields(row.Item)]));

    private IEnumerable<TableRow<TKey, TValue>> SelectedRows
    {
        get
        {
            if (opener.Index is { } index)
                return SelectByIndex(index);
            var rows = table.Snapshot();
            if (opener.Prefix is not { } text)
                return rows;
            try
            {
                // The CLI prints string keys without quotes, so their prefix is always literal.
                return typeof(TKey) == typeof(string) ? rows.StartingWith(text) : Select(_keyParser.ParsePrefix(text, prefix => Select(prefix).Any()));
            }
            catch (FormatException error)
            {
                throw new ToolException($"--prefix is not valid for keys of type {keyType.Name}: {error.Message}");
            }

            // The command has just downloaded all rows, so comparing their bytes adds little.
            IEnumerable<TableRow<TKey, TValue>> Select(byte[] prefix) => rows.Where(row => row.Item.KeyBytes.StartsWith(prefix));
        }
    }

    /// <summary>
    /// Sets the encoder that orders keys of an application-defined type (<see cref="RawType"/>), which the CLI cannot load. The key's
    /// structure comes from <paramref name="layout"/>, the schema that the table's members provide, or else from the type's name.
    /// </summary>
    public override void ApplyLayout(Layout? layout)
    {
        var isId = keyType.WireName == WireNames.Of<PeerId>() || keyType.WireName == WireNames.Of<UniqueId>();
        var keyLayout = layout?.FindRole("key") is not null ? layout
            : isId ? Layout.Create(("key", LayoutUse.Key, PostcardSerializer.Default.GetConverter<UniqueId>()))
            : WireNameLayouts.Parse(keyType.WireName)
            ?? throw new ToolException($"the members have not described the key type {keyType.Name}; use 'mosaik group export' on a data directory");
        var type = (keyLayout.FindRole("key") ?? keyLayout.Roles[0]).Type;
        if (keyType is RawType)
            table.Codec.KeyEncoder = new TableKeyEncoder(keyLayout, type);
        _keyParser = new KeyTextParser(keyLayout, type);
        if (JsonLayout.ExtractSchema(layout) is { } schema)
            _requiredMembers = new(schema, warning => opener.Errors.WriteLine(UntrustedText.SanitizeLine($"warning: {warning}")));
    }

    public override TextRow? Find(string key) => table.Find(ParseKey(key)) is { } row ? CreateRow(row) : null;

    public override byte[][] EncodeItem(CollectionShape shape, string[] arguments)
    {
        var key = ParseKey(arguments[0]);
        return GetParts(new(Line: 1, table.Codec.EncodeSet(table.Codec.EncodeSortKey(key), key, ParseValue(key, arguments[1]), opener.Lifetime)));
    }

    public override async ValueTask<Revision> WriteAsync(string verb, string[] arguments, CancellationToken cancellation)
    {
        var key = ParseKey(arguments[0]);
        if (verb == "set")
            return await table.SetAsync(key, ParseValue(key, arguments[1]), opener.Lifetime, cancellation).ConfigureAwait(false);
        await table.RemoveAsync(key, cancellation).ConfigureAwait(false);
        return table.Revision;
    }

    public override async Task ImportAsync(ItemImport import, CancellationToken cancellation)
    {
        await table.CatchUpAsync(cancellation).ConfigureAwait(false);
        var effects = import.Effects = new int[Enum.GetValues<RowEffect>().Length];
        var plan = CreatePlan(import);
        await import.RunAsync(["key", "value", TextField.ExpiryFieldName], ReadRow, GetParts, Check, WriteAsync, cancellation).ConfigureAwait(false);

        void Check(List<ImportedRow> batch)
        {
            foreach (var effect in batch.Chunk(TableLimits.MaxTransactionRows).SelectMany(rows => AddToPlan(plan, rows)))
                effects[(int)effect] += import.IsDryRun ? 1 : 0;
        }

        async ValueTask<Revision> WriteAsync(List<ImportedRow> batch)
        {
            plan = CreatePlan(import); // releases the memory of the check
            foreach (var rows in batch.Chunk(TableLimits.MaxTransactionRows))
            {
                foreach (var effect in await ImportRowsAsync(import, rows, cancellation).ConfigureAwait(false))
                    effects[(int)effect]++;
            }

            return table.Revision;
        }
    }

    public override IAsyncEnumerable<TextChange> WatchAsync(CancellationToken cancellation) =>
        table.WatchAsync(after: default, cancellation).Select(change => change switch
        {
            { Row: { } row } => new TextChange("set", CreateRow(row)),
            { Kind: TableChangeKind.Reset } => new TextChange("reset", new TextRow()),
            _ => new TextChange(change.Kind == TableChangeKind.Expired ? "expired" : "removed", new TextRow(keyType.ToField("key", change.Key))),
        });

    private static RowLifetime ReadLifetime(JsonElement item)
    {
        if (!item.TryGetProperty(TextField.ExpiryFieldName, out var json) || json.ValueKind == JsonValueKind.Null)
            return default; // the row does not expire
        if (ScalarText.NormalizeTime(json, needsZone: true) is { } time)
            return RowLifetime.Until(time.GetDateTimeOffset());
        throw new FormatException($"'{TextField.ExpiryFieldName}' must be a time with a zone, such as \"2030-01-31T12:00:00Z\"");
    }

    // The application may have written other escapes. It can observe the scale of a decimal and the order of a dictionary, which DeepEquals ignores.
    private static bool HaveEqualTokens(JsonElement left, JsonElement right) => left.ValueKind == right.ValueKind && left.ValueKind switch
    {
        JsonValueKind.Object => left.GetPropertyCount() == right.GetPropertyCount() && left.EnumerateObject().Zip(right.EnumerateObject())
            .All(static pair => pair.First.NameEquals(pair.Second.Name) && HaveEqualTokens(pair.First.Value, pair.Second.Value)),
        JsonValueKind.Array => left.GetArrayLength() == right.GetArrayLength()
            && left.EnumerateArray().Zip(right.EnumerateArray()).All(static pair => HaveEqualTokens(pair.First, pair.Second)),
        JsonValueKind.Number => left.GetRawText() == right.GetRawText(),
        _ => JsonElement.DeepEquals(left, right),
    };

    private IEnumerable<TableRow<TKey, TValue>> SelectByIndex(string name)
    {
        var view = table.DatabaseView ?? throw new ToolException("--index needs a table of a database, named DATABASE/TABLE; a standalone table has no indexes");
        try
        {
            var index = IndexSeek.FindIndex(view.ReadDatabase(), view.TableId, name);
            var (start, end) = IndexSeek.FindRange(index, opener.Match);
            if (index.InvalidCount > 0 && opener.Match is not null)
                opener.Errors.WriteLine($"warning: the index cannot read its members in {index.InvalidCount} of the rows, so no value matches those rows");
            return Enumerable.Range(start, end - start).Select(position => new TableRow<TKey, TValue>(index.Entries[position].AsRow(), table.Codec.ValueCodec, bypassesDecodeCache: true));
        }
        catch (FormatException error)
        {
            throw new ToolException($"the index cannot be queried: {error.Message}");
        }
    }

    private static byte[][] GetParts(ImportedRow row)
    {
        var item = row.ToItem();
        return [item.GetPart(0).ToArray(), item.GetPart(1).ToArray()];
    }

    private TValue ParseValue(TKey key, string text)
    {
        var value = valueType.Parse(text);
        try
        {
            if (value is RawBytes json && !RawType.IsBase64(text))
                _requiredMembers?.Check(json.Bytes, table.Find(key) is { Value: RawBytes stored } ? stored.Bytes : default);
            return value;
        }
        catch (FormatException error)
        {
            throw new ToolException($"{error.Message}; nothing was written");
        }
    }

    private TKey ParseKey(string text)
    {
        try
        {
            var isArray = _keyParser.HasMembers && keyType is RawType { Transcoder.IsJsonString: false } && text.TrimStart().StartsWith('[');
            var key = isArray && new RawBytes(_keyParser.ParseMembers(text)) is TKey members ? members : keyType.Parse(text);
            table.Codec.EncodeSortKey(key); // only to validate the key
            return key;
        }
        catch (FormatException error)
        {
            throw new ToolException($"'{text}' is not a valid {keyType.Name}: {error.Message}");
        }
        catch (ArgumentException)
        {
            throw new ToolException($"'{text}' is not a valid {keyType.Name}");
        }
    }

    private TableImportPlan CreatePlan(ItemImport import) =>
        new(import.AddsOnlyMissing, HaveEqualValues, import.RequireReadable, item => keyType.ToField("key", ToRow(item).Key).Json) { Growth = import.Growth };

    private TableRow<TKey, TValue> ToRow(TableItem item) => new(item, table.Codec.ValueCodec, bypassesDecodeCache: true);

    private JsonElement? ToJson(TableItem item) => valueType is RawType { Transcoder: var transcoder } && transcoder.ToJson(item.GetPart(1).ToArray()) is { } json
        ? JsonElement.Parse(json, new JsonDocumentOptions { MaxDepth = JsonText.MaxDepth })
        : null;

    private bool HaveEqualValues(TableItem stored, TableItem row)
    {
        if (stored.GetPart(1).SequenceEqual(row.GetPart(1)))
            return true;
        if (ToJson(stored) is not { } left || ToJson(row) is not { } right)
            return false;

        // The members of a record have the order of a CSV file's columns, which means nothing to the application.
        var isRecord = valueType is RawType { Transcoder.Root: var (layout, type) } && layout.Nodes[type].Kind == NodeKind.Record;
        return isRecord && left.ValueKind == JsonValueKind.Object && right.ValueKind == JsonValueKind.Object
            ? left.GetPropertyCount() == right.GetPropertyCount()
                && left.EnumerateObject().All(member => HaveEqualTokens(member.Value, RequiredMembers.GetMember(right, member.Name)))
            : HaveEqualTokens(left, right);
    }

    private RowEffect[] AddToPlan(TableImportPlan plan, ImportedRow[] rows, bool isRetry = false)
    {
        // After a refusal, every stored row counts, because the leader's clock may be behind this one.
        var (view, now) = (table.DatabaseView, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds());
        var storedTime = isRetry ? 0 : now;
        if (view?.ReadDatabase() is not { } database)
            return plan.Add(rows, TableState.FromPublishedState(table.State), indexes: [], now, storedTime);
        return plan.Add(rows, view.GetState(database), [.. database.Indexes.Where(index => index.IsEnforced && index.Definition.TableId == view.TableId)], now, storedTime);
    }

    /// <summary>Writes one transaction. Its plan is repeated if another writer has added one of its missing rows, or has taken one of its unique keys.</summary>
    private async Task<RowEffect[]> ImportRowsAsync(ItemImport import, ImportedRow[] rows, CancellationToken cancellation)
    {
        for (var isRetry = false; ; isRetry = true)
        {
            var effects = AddToPlan(CreatePlan(import), rows, isRetry);
            RowWrite[] writes = [.. rows.Where((_, i) => effects[i] is RowEffect.Added or RowEffect.Changed).Select(static row => row.Write)];
            var conditions = import.AddsOnlyMissing ? Array.ConvertAll(writes, static write => ReadCondition.FromKey(write.SortKey, revision: 0)) : [];
            try
            {
                if (writes is [] || await table.CommitAsync(new(conditions, writes), opener.Options.WriteTimeout, cancellation).ConfigureAwait(false) is not null)
                    return effects;
            }
            catch (DuplicateKeyException) when (!isRetry)
            {
                // The refusal names only the index, and the next plan names both rows.
            }

            await table.CatchUpAsync(cancellation).ConfigureAwait(false);
        }
    }

    private ImportedRow ReadRow(JsonElement item, int line)
    {
        var key = keyType.Read(item, "key");
        try
        {
            var value = valueType.Read(item, "value");
            if (value is RawBytes json && item.TryGetProperty("value", out _))
                _requiredMembers?.Check(json.Bytes);
            return new(line, table.Codec.EncodeSet(table.Codec.EncodeSortKey(key), key, value, ReadLifetime(item)));
        }
        catch (Exception error) when (error is TableLimitException or ArgumentException or CollectionEncodingException)
        {
            throw new FormatException(error.Message.TrimEnd('.'), error);
        }
    }

    private TextRow CreateRow(TableRow<TKey, TValue> row)
    {
        var revision = row.Revision.Value.ToString(CultureInfo.InvariantCulture);
        var revisionField = new TextField("revision", Text: revision, Json: revision) { IsStructured = true }; // unquoted in JSON output
        return new([keyType.ToField("key", row.Key), valueType.ToField("value", row.Value), revisionField, .. TextField.CreateExpiryFields(row.Item)]);
    }
}
