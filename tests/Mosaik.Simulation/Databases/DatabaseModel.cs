using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Simulation.Databases;

/// <summary>A database as plain dictionaries. It has no index: a query scans and sorts the rows. Rows vanish as soon as they are overdue.</summary>
internal sealed record DatabaseModel
{
    public Dictionary<(int Table, int Key), ModelRow> Rows { get; private init; } = [];

    /// <summary>The tables that exist.</summary>
    public Dictionary<int, TableAccess> Tables { get; private init; } = [];

    public List<IndexSpec> Indexes { get; private init; } = [];

    public List<IndexSpec> Enforced { get; private init; } = [];

    public int JobCount { get; private set; }

    public DatabaseModel Copy() => this with { Rows = new(Rows), Tables = new(Tables), Indexes = [.. Indexes], Enforced = [.. Enforced] };

    public bool IsOpen(int table) => Tables.TryGetValue(table, out var access) && access == TableAccess.Open;

    public IEnumerable<(int Key, ModelValue Value)> Scan(int table) =>
        Rows.Where(row => row.Key.Table == table && !row.Value.IsSuspended).Select(static row => (row.Key.Key, row.Value.Value));

    public List<IndexSpec> GetViolatedIndexes() => Enforced.FindAll(index => index.HasDuplicates(Scan(index.Table).Select(static row => row.Value)));

    public void RemoveRows(Func<(int Table, int Key), ModelRow, bool> matches)
    {
        foreach (var (key, row) in Rows)
        {
            if (matches(key, row))
                Rows.Remove(key);
        }
    }

    /// <summary>Runs one operation, and returns what the operation reads.</summary>
    public string Run(Operation operation, Writer writer, long time)
    {
        var key = (operation.Table, operation.Key);
        var old = Rows.GetValueOrDefault(key) is { IsSuspended: false } liveRow ? liveRow : null;
        switch (operation)
        {
            case { Verb: Verb.Set, Written: { } value }:
                Store(value);
                break;
            case { Verb: Verb.Touch } when old is not null:
                Store(old.Value);
                break;
            case { Verb: Verb.Remove }:
                Rows.Remove(key);
                break;
            case { Verb: Verb.RemoveRange }:
                RemoveRows((other, _) => other.Table == operation.Table && other.Key >= operation.Key && other.Key < operation.End);
                break;
            case { Verb: Verb.Enqueue }:
                JobCount++;
                break;
            case { Verb: Verb.Get }:
                return $"{old?.Value.Stamp};";
            case { Verb: Verb.Scan }:
                return Query(Scan(operation.Table).Where(row => row.Key >= operation.Key && row.Key < operation.End).OrderBy(static row => row.Key));
            case { Index: { } index }:
                var (first, last) = (index.GetModelKey(ModelValue.From(operation.User)), index.GetModelKey(ModelValue.From(operation.LastUser)));
                var matches = Scan(index.Table)
                    .Where(row => index.GetModelKey(row.Value) is var text && string.CompareOrdinal(first, text) <= 0 && string.CompareOrdinal(text, last) <= 0)
                    .OrderBy(row => index.GetModelKey(row.Value), StringComparer.Ordinal).ThenBy(static row => row.Key);
                return operation.Verb == Verb.FindUnique ? $"{matches.FirstOrDefault().Value?.Stamp};" : Query(matches);
        }

        return "";

        void Store(ModelValue value) => Rows[key] = operation.Lifetime.Kind switch
        {
            LifetimeKind.Duration => new(value, ExpiresAt: time + operation.Lifetime.Milliseconds),
            LifetimeKind.Until => new(value, ExpiresAt: operation.Lifetime.Milliseconds),
            LifetimeKind.Process => new(value, Owner: writer),
            LifetimeKind.Unchanged when old is not null => old with { Value = value },
            _ => new(value),
        };

        string Query(IEnumerable<(int Key, ModelValue Value)> rows) =>
            operation.Page(operation.IsDescending ? rows.Reverse() : rows, Enumerable.Skip, Enumerable.Count, static row => row.Value.Stamp);
    }
}

internal sealed record ModelRow(ModelValue Value, long ExpiresAt = 0, Writer Owner = Writer.None, bool IsSuspended = false);

/// <summary>A row's value as the ordinary JSON serializer reads it. The stamp identifies the write. The address is no string in a damaged row.</summary>
internal sealed record ModelValue(object? Email, int Team, int Stamp, Tier Tier = Tier.Free, decimal Credit = 1)
{
    private const string NullKey = "0", InvalidKey = "2";

    private static readonly JsonSerializerOptions Options = new() { Converters = { new JsonStringEnumConverter() } };

    public string AddressKey { get; } = Email switch
    {
        null => NullKey,
        JsonElement { ValueKind: not JsonValueKind.String } => InvalidKey,
        _ => $"1{Email}",
    };

    public string FoldedAddressKey => field ??= string.Concat(AddressKey.Select(static c => char.IsAsciiLetterUpper(c) ? char.ToLowerInvariant(c) : c));

    public string TeamKey { get; } = $"{Team + 50}";

    public string PlanKey { get; } = $"{(int)Tier} {(int)(10 * Credit) + 500}";

    public bool HasAddress => AddressKey is not (NullKey or InvalidKey);

    public bool IsDamaged => AddressKey == InvalidKey;

    public static ModelValue From(User user) => new(user.Email, user.Team, user.Stamp, user.Tier, user.Credit);

    public static ModelValue Parse(ReadOnlySpan<byte> json) => JsonSerializer.Deserialize<ModelValue>(json, Options) ?? throw new InvalidDataException("A row is null.");

    public override string ToString() => $"#{Stamp}({Email}, {Team}, {Tier}, {Credit})";
}
