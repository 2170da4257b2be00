using System.Buffers;
using System.Collections.Immutable;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.States;

/// <summary>
/// The paths of all properties in a typed state, such as <c>State.Accounts.{}.Balance</c>. JSON gives a renamed property its default, which
/// for a state means that its data is gone. A snapshot therefore carries the schema, and a release that seems to have renamed a property
/// refuses to load it. The schema also has the numbers of enum members, such as <c>enum State.Status Paid=1</c>.
/// </summary>
internal sealed class StateSchema
{
    private const string FormatName = "mosaik.net/typed-state/1", EnumPrefix = "enum ";
    private const string TypesPrefix = $"{EnumPrefix}types:"; // the line has the form of an enum line, but names no enum member
    private const int MaxPaths = 10_000;

    private static readonly ConditionalWeakTable<JsonTypeInfo, StateSchema> Schemas = [];

    private readonly SortedSet<string> _storedPaths = new(StringComparer.Ordinal);
    private readonly HashSet<string> _ignoredPaths = [with(StringComparer.Ordinal)], _intendedPaths = [with(StringComparer.Ordinal)];
    private readonly HashSet<string> _pathsWithoutDefault = [with(StringComparer.Ordinal)];
    private readonly SortedDictionary<string, string> _enumNumbers = new(StringComparer.Ordinal);
    private readonly Lazy<Layout?> _layout;

    private StateSchema(JsonTypeInfo contract)
    {
        AddChildren("State", contract, ancestors: []);
        Header = WriteHeader([]);
        _layout = new(() => JsonLayout.Extend(keyLayout: null, contract, GroupLayouts.MaxBytes) is { } layout
            ? JsonDefaultTable.AddTo(layout, contract, GroupLayouts.MaxBytes)
            : null);
    }

    /// <summary>The first chunk of a snapshot: a JSON array with the format's name and the paths.</summary>
    public ReadOnlyMemory<byte> Header { get; }

    private IEnumerable<string> EnumLines => _enumNumbers.Select(static member => $"{member.Key}={member.Value}");

    /// <exception cref="InvalidDataException">The state contains a type that JSON cannot preserve, whatever its value.</exception>
    public static StateSchema Of(JsonTypeInfo contract) => Schemas.GetValue(contract, static contract => new(contract));

    /// <summary>Whether a property is part of the state, as opposed to computed or ignored.</summary>
    public static bool IsStored(JsonTypeInfo contract, JsonPropertyInfo property) => !contract.IsIgnored(property) && !property.IsExtensionData
        && (contract.IsDeserialized(property) || MemberStorage.IsStored(property.AttributeProvider as MemberInfo));

    /// <summary>Throws if the header is not that of a typed snapshot, or if its type differs from this one in a way that JSON would hide.</summary>
    /// <exception cref="InvalidDataException">Loading the snapshot could lose or change data.</exception>
    public void CheckCanRead(ReadOnlySpan<byte> header)
    {
        if (ReadStrings(header) is not [FormatName, .. var lines])
            throw new InvalidDataException("The snapshot is not a typed snapshot that this version of Mosaik can read. Run the release that saved it.");
        if (header.SequenceEqual(Header.Span))
            return;
        var local = CreateSchema(_storedPaths.Concat(_ignoredPaths.Union(_intendedPaths, StringComparer.Ordinal).Order(StringComparer.Ordinal)).Concat(EnumLines), this);

        // The header has no types, so the other kinds of change appear only when the state is decoded.
        if (JsonCompatibility.Compare(local, CreateSchema(lines, local: null)).Find(static change => change.Kind != JsonChangeKind.Unreadable) is { } change)
            throw new InvalidDataException($"The snapshot is from another release. {SettingText.EscapeAndTruncate(change.Reason, minLengthBeforeTruncation: 2000)}.");
    }

    /// <summary>
    /// Adds the types and defaults of the state to a snapshot's header, so that another release can find out whether it would drop a value.
    /// Any other chunk is returned unchanged.
    /// </summary>
    public ReadOnlyMemory<byte> AddTypes(ReadOnlyMemory<byte> header) =>
        header.Span.SequenceEqual(Header.Span) && _layout.Value is { } layout ? WriteHeader([TypesPrefix + new LayoutRecord(layout).Text]) : header;

    /// <summary>Returns the difference from the types in a header, or null if it has no types or this release knows all their parts.</summary>
    public JsonDifference? FindDifference(ReadOnlySpan<byte> header)
    {
        if (ReadStrings(header) is not [FormatName, .., var line] || !line.StartsWith(TypesPrefix, StringComparison.Ordinal))
            return null;
        if (LayoutRecord.Parse(line[TypesPrefix.Length..]) is not { } saved || JsonLayout.ExtractSchema(saved) is not { } writer)
            return null;
        var difference = JsonLayout.ExtractSchema(_layout.Value) is { } reader && !reader.Equals(writer)
            ? new JsonDifference(writer, reader, new JsonDefaultTable(saved)) { AcceptsUnreadProperties = true }
            : null;
        return difference is { HasAdditions: true } ? difference : null;
    }

    private ReadOnlyMemory<byte> WriteHeader(string[] lastLines)
    {
        var bytes = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(bytes))
        {
            writer.WriteStartArray();
            foreach (var text in _storedPaths.Prepend(FormatName).Concat(EnumLines).Concat(lastLines))
                writer.WriteStringValue(text);
            writer.WriteEndArray();
        }

        return bytes.WrittenMemory;
    }

    private static JsonSchema CreateSchema(IEnumerable<string> lines, StateSchema? local)
    {
        var linesByIsEnum = lines.ToLookup(static line => line.StartsWith(EnumPrefix, StringComparison.Ordinal));
        var enumMembers = (
            from line in linesByIsEnum[true]
            let sign = line.LastIndexOf('=')
            let space = line.LastIndexOf(' ')
            where space >= EnumPrefix.Length && sign > space
            select (Path: line[EnumPrefix.Length..space], Name: line[(space + 1)..sign], Number: line[(sign + 1)..]))
            .DistinctBy(static member => (member.Path, member.Name)).ToLookup(static member => member.Path, StringComparer.Ordinal);
        var schema = new JsonSchema();
        foreach (var path in linesByIsEnum[false].Prepend("State").Distinct(StringComparer.Ordinal))
        {
            // A subclass, such as State.Shape(circle), is known only by its properties.
            var dot = path.LastIndexOf('.');
            var parent = dot < 0 ? null : schema.Find(path[..dot]) ?? schema.Add(new(parent: null, JsonStep.Subclass, path[..dot]));
            var name = path[(dot + 1)..];
            var step = name switch { JsonSchema.ElementName => JsonStep.Element, JsonSchema.EntryName => JsonStep.Entry, _ => JsonStep.Property };
            schema.Add(new(parent, step, name)
            {
                Kind = enumMembers.Contains(path) ? NodeKind.Enum : NodeKind.Record,
                EnumMembers = enumMembers[path].ToImmutableSortedDictionary(static member => member.Name, static member => member.Number, StringComparer.Ordinal),
                IsIgnored = local is not null && parent is not null && !local._storedPaths.Contains(path),
                IsIntended = local?._intendedPaths.Contains(path) == true,
                Default = local?._pathsWithoutDefault.Contains(path) == true ? JsonDefaults.ForbiddenNull : null,
            });
        }

        return schema;
    }

    private static string[]? ReadStrings(ReadOnlySpan<byte> header)
    {
        try
        {
            return [.. JsonElement.Parse(header).EnumerateArray().Take(MaxPaths + 1).Select(static item => item.GetString() ?? "")];
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            return null; // the caller reports it
        }
    }

    private static string? FindFixForUnsupportedType(JsonTypeInfo contract)
    {
        if (contract.Kind == JsonTypeInfoKind.None)
            return contract.Type == typeof(object) && !contract.HasCustomConverter() ? "Declare its actual type" : null;
        if (contract.Options.FindContract(contract.KeyType) is { Kind: not JsonTypeInfoKind.None })
            return "Use a string, number, Guid or enum as the key, or add a JsonConverter for the key that implements WriteAsPropertyName";
        if (!MemberStorage.IsFrameworkType(contract.Type))
            return null;
        if (contract.Type.Name.Contains("Stack", StringComparison.Ordinal))
            return "Use a list, because a stack is read in reverse order";
        var isPairOrTuple = CopyComparer.IsPairOrTuple(contract.Type);
        return contract.HasProperties() && !isPairOrTuple ? "Use another type, such as a sorted collection or a number, or add a JsonConverter" : null;
    }

    private void Add(string path, JsonTypeInfo? contract, HashSet<Type> ancestors)
    {
        _storedPaths.Add(path);
        AddChildren(path, contract, ancestors);
        if (_storedPaths.Count + _enumNumbers.Count > MaxPaths)
            throw new InvalidDataException($"The state has more than {MaxPaths} nested properties and enum members. Refer to objects by their ids instead.");
    }

    private void AddEnumMembers(string path, JsonTypeInfo contract)
    {
        foreach (var name in Enum.GetNames(contract.Type))
        {
            if (JsonSerializer.SerializeToElement(Enum.Parse(contract.Type, name), contract) is { ValueKind: JsonValueKind.Number } number)
                _enumNumbers[$"{EnumPrefix}{path} {name}"] = number.GetRawText();
        }
    }

    private void AddChildren(string path, JsonTypeInfo? contract, HashSet<Type> ancestors)
    {
        if (contract is null || !ancestors.Add(contract.Type))
            return;
        if (FindFixForUnsupportedType(contract) is { } fix)
            throw new InvalidDataException($"{path} is of type {contract.Type.GetDisplayName()}, which JSON cannot preserve. {fix}.");
        if (contract.Type.IsEnum)
            AddEnumMembers(path, contract);
        if (contract.Kind is JsonTypeInfoKind.Enumerable or JsonTypeInfoKind.Dictionary)
            Add(path + (contract.Kind == JsonTypeInfoKind.Dictionary ? ".{}" : ".[]"), contract.GetElementContract(), ancestors);
        foreach (var property in contract.Properties)
        {
            if (IsStored(contract, property))
                Add($"{path}.{property.Name}", property.GetValueContract(), ancestors);
            else if (contract.IsIgnored(property))
                _ignoredPaths.Add($"{path}.{property.Name}");
            if (property.AssociatedParameter is { ParameterType.IsValueType: false, IsNullable: false, HasDefaultValue: false })
                _pathsWithoutDefault.Add($"{path}.{property.Name}");
        }

        _intendedPaths.UnionWith(contract.GetIntendedChanges().Select(name => $"{path}.{name}"));
        foreach (var derived in contract.PolymorphismOptions?.DerivedTypes ?? [])
            AddChildren(FormattableString.Invariant($"{path}({derived.TypeDiscriminator})"), contract.Options.FindContract(derived.DerivedType), ancestors);
        ancestors.Remove(contract.Type);
    }
}
