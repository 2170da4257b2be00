using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Primitives;

/// <summary>
/// Finds the part of a JSON value that the writer's release knows and the reader's release does not (docs/protocol/layouts.md#json-commands).
/// It is the counterpart of postcard's <see cref="LayoutDifference"/>. Either schema may be hostile. Immutable.
/// </summary>
/// <param name="writer">The schema of the release that has written the value. Whatever this schema does not describe is ignored.</param>
/// <param name="reader">The schema of the release that reads.</param>
/// <param name="defaults">The writer's defaults.</param>
internal sealed class JsonDifference(Layout writer, Layout reader, JsonDefaultTable defaults)
{
    private const int MaxDepth = 256;

    private static readonly JsonSerializerOptions ScalarOptions = new();

    /// <summary>Whether the reader is known not to fall back to a base class if it does not know a discriminator.</summary>
    public bool RejectsUnknownSubclasses { get; init; }

    /// <summary>Whether a property counts as known if the reader declares it as computed or ignored.</summary>
    public bool AcceptsUnreadProperties { get; init; }

    /// <summary>Whether the writer has a property, subclass or enum member that the reader lacks. If not, the reader skips nothing.</summary>
    public bool HasAdditions
    {
        get
        {
            var read = JsonSchema.FromLayout(reader);
            return JsonSchema.FromLayout(writer).Places.Any(place => !place.IsIgnored && (read.Find(place.Path) is { } known
                ? !known.IsIntended && (known.IsIgnored || place.EnumMembers.Values.Except(known.EnumMembers.Values, StringComparer.Ordinal).Any())
                : read.Lacks(place, ignoresCase: false)));
        }
    }

    private Layout Reader => reader;

    /// <summary>Whether another difference with the same writer has the same results.</summary>
    public bool HasSameReader(JsonDifference? other) => reader.Equals(other?.Reader) && RejectsUnknownSubclasses == other?.RejectsUnknownSubclasses;

    /// <summary>Returns the first unreadable part, or else the first skipped part, or null. Malformed JSON has no unknown part.</summary>
    public UnknownPart? FindUnknownPart(ReadOnlySpan<byte> json)
    {
        try
        {
            var tokens = new Utf8JsonReader(json, new JsonReaderOptions { MaxDepth = MaxDepth });
            using var document = JsonDocument.ParseValue(ref tokens);
            return Walk(document.RootElement, writer.Roles[0].Type, reader.Roles[0].Type, "the value");
        }
        catch (Exception error) when (error is JsonException or InvalidOperationException)
        {
            return null; // decoding the value reports its syntax or its invalid text
        }
    }

    private static UnknownPart? Worst(UnknownPart? first, UnknownPart? second) => first is null || (!first.IsUnreadable && second?.IsUnreadable == true) ? second : first;

    private static LayoutNode Unwrap(Layout layout, int type) => layout.Nodes[layout.Nodes[type] is { Kind: NodeKind.Option } option ? option.Members[0].Type : type];

    private static LayoutMember? FindMember(LayoutNode node, string name, StringComparison comparison = StringComparison.Ordinal) =>
        node.Members.FirstOrDefault(member => member.Name.Equals(name, comparison));

    // Returns the name of a union's case, which is empty for the base class.
    private static string GetDiscriminator(JsonElement value, LayoutNode union) =>
        union.Kind != NodeKind.Union || value.ValueKind != JsonValueKind.Object || !value.TryGetProperty(union.Name, out var name) ? ""
        : name.ValueKind == JsonValueKind.String ? $"\"{name.GetString()}\"" : name.GetRawText();

    private static UnknownPart CreateTypeChange(string path, bool isUnreadable = true) => new($"the type of {path}", isUnreadable);

    private static UnknownPart? CheckScalar(ReadOnlySpan<byte> json, LayoutNode read, string path)
    {
        var isRead = read.Name switch
        {
            "SByte" => CanRead(json, JsonMetadataServices.SByteConverter),
            "Byte" => CanRead(json, JsonMetadataServices.ByteConverter),
            "Int16" => CanRead(json, JsonMetadataServices.Int16Converter),
            "UInt16" => CanRead(json, JsonMetadataServices.UInt16Converter),
            "Int32" => CanRead(json, JsonMetadataServices.Int32Converter),
            "UInt32" => CanRead(json, JsonMetadataServices.UInt32Converter),
            "Int64" => CanRead(json, JsonMetadataServices.Int64Converter),
            "UInt64" => CanRead(json, JsonMetadataServices.UInt64Converter),
            "Single" or "Double" => CanRead(json, JsonMetadataServices.DoubleConverter),
            "Decimal" => CanRead(json, JsonMetadataServices.DecimalConverter),
            "Boolean" => CanRead(json, JsonMetadataServices.BooleanConverter),
            "Char" => CanRead(json, JsonMetadataServices.CharConverter),
            "String" => json is [(byte)'"', ..],
            "Guid" => CanRead(json, JsonMetadataServices.GuidConverter),
            "DateTime" or "DateTimeOffset" => CanRead(json, JsonMetadataServices.DateTimeOffsetConverter),
            "DateOnly" => CanRead(json, JsonMetadataServices.DateOnlyConverter),
            "TimeOnly" => CanRead(json, JsonMetadataServices.TimeOnlyConverter),
            "TimeSpan" => CanRead(json, JsonMetadataServices.TimeSpanConverter),
            _ => true,
        };

        // The schema does not say whether the reader accepts a number in quotes.
        var isQuotedNumber = json is [(byte)'"', .. var text, _] && double.TryParse(text, CultureInfo.InvariantCulture, out _);
        return isRead ? null : new($"values of {path} that do not fit {read.Name}", !isQuotedNumber);
    }

    private static bool CanRead<T>(ReadOnlySpan<byte> json, JsonConverter<T> converter)
    {
        var tokens = new Utf8JsonReader(json);
        try
        {
            tokens.Read();
            converter.Read(ref tokens, typeof(T), ScalarOptions);
            return true;
        }
        catch (Exception error) when (error is FormatException or InvalidOperationException or JsonException or OverflowException)
        {
            return false;
        }
    }

    // An enum accepts any number, but the reader's code does not know what a new number means.
    private static UnknownPart? CheckEnumNumber(JsonElement value, LayoutNode written, LayoutNode read)
    {
        var number = value.TryGetInt64(out var signed) ? (ulong)signed : value.TryGetUInt64(out var unsigned) ? unsigned : 0;
        var unknownBits = number & ~read.Members.Aggregate(0UL, static (mask, member) => mask | member.Tag);
        var added = written.Members.FirstOrDefault(member => written.Kind == NodeKind.Flags
            ? (member.Tag & unknownBits) != 0
            : member.Tag == number && !read.Members.Any(known => known.Tag == number));
        return added is null ? null : new($"{written.Name}.{added.Name}", IsUnreadable: false);
    }

    private static UnknownPart? CheckEnumNames(string text, LayoutNode written, LayoutNode read)
    {
        UnknownPart? found = null;
        foreach (var name in written.Kind == NodeKind.Flags ? text.Split(", ") : [text])
        {
            if (FindMember(written, name) is not { } added || FindMember(read, name, StringComparison.OrdinalIgnoreCase) is not null)
                continue;

            // A schema omits aliases, the names behind a naming policy, and the combinations of numeric flags, but the reader may accept them.
            var mayBeKnown = read.Members.Any(known => known.Tag == added.Tag && FindMember(written, known.Name) is null)
                || (read is { Kind: NodeKind.Flags, Size: not JsonLayout.UsesNames } && ulong.PopCount(added.Tag) > 1);
            found = Worst(found, new($"{written.Name}.{name}", !mayBeKnown));
        }

        return found;
    }

    private static UnknownPart? CheckKey(string key, LayoutNode written, LayoutNode read, string path) => (written, read) switch
    {
        ({ IsEnum: true }, { IsEnum: true }) => CheckEnumNames(key, written, read),
        ({ Kind: NodeKind.Scalar }, { Kind: NodeKind.Scalar, Name: not "String" }) when written.Name != read.Name && Int128.TryParse(key, CultureInfo.InvariantCulture, out var number) =>
            CheckScalar(Encoding.UTF8.GetBytes(number.ToString(CultureInfo.InvariantCulture)), read, path),
        _ => null,
    };

    // Each level of the recursion enters an array or object, so the parser's depth limit bounds it.
    private UnknownPart? Walk(JsonElement value, int writtenType, int readType, string path)
    {
        var (written, read) = (Unwrap(writer, writtenType), Unwrap(reader, readType));
        if (JsonSchema.IsOpaque(written) || JsonSchema.IsOpaque(read))
            return null;
        if (value.ValueKind == JsonValueKind.Null)
        {
            var isAdded = writer.Nodes[writtenType].Kind == NodeKind.Option && reader.Nodes[readType].Kind != NodeKind.Option;
            return isAdded ? new($"null in {path}", IsUnreadable: read.Kind is not (NodeKind.Sequence or NodeKind.Map)) : null;
        }

        var (writtenCase, readCase) = (GetDiscriminator(value, written), GetDiscriminator(value, read));
        if (written.Kind == NodeKind.Union)
        {
            if (FindMember(written, writtenCase) is not { } subclass)
                return null;
            written = writer.Nodes[subclass.Type];
        }

        if (read.Kind == NodeKind.Union)
        {
            var (subclass, hasBaseClass) = (FindMember(read, readCase), FindMember(read, "") is not null);
            if (subclass is null || (writtenCase is not "" && readCase is ""))
                return new($"the subclass {written.Name}", IsUnreadable: !hasBaseClass || (readCase is not "" && RejectsUnknownSubclasses));
            read = reader.Nodes[subclass.Type];
        }
        else if (writtenCase is not "")
        {
            return Worst(new($"the subclass {written.Name}", read is { Kind: NodeKind.Record, Size: JsonLayout.RejectsUnknown }), WalkContent(value, written, read, path));
        }

        return WalkContent(value, written, read, path);
    }

    private UnknownPart? WalkContent(JsonElement value, LayoutNode written, LayoutNode read, string path)
    {
        UnknownPart? found = null;
        switch (read.Kind, value.ValueKind)
        {
            case (NodeKind.Scalar, _):
                return written.Kind == NodeKind.Scalar && written.Name == read.Name ? null : CheckScalar(JsonMarshal.GetRawUtf8Value(value), read, path);
            case (NodeKind.Enum or NodeKind.Flags, JsonValueKind.Number):
                return written.IsEnum ? CheckEnumNumber(value, written, read) : null;
            case (NodeKind.Enum or NodeKind.Flags, JsonValueKind.String):
                return written.IsEnum ? CheckEnumNames(value.ToString(), written, read)
                    : FindMember(read, value.ToString(), StringComparison.OrdinalIgnoreCase) is null ? CreateTypeChange(path, isUnreadable: false) : null;
            case (NodeKind.Record, JsonValueKind.Object):
                return written.Kind == NodeKind.Record ? WalkRecord(value, written, read) : null;
            case (NodeKind.Sequence, JsonValueKind.Array) when written.Kind == NodeKind.Sequence:
                foreach (var element in value.EnumerateArray())
                    found = Worst(found, Walk(element, written.Members[0].Type, read.Members[0].Type, path));
                return found;
            case (NodeKind.Map, JsonValueKind.Object) when written.Kind == NodeKind.Map:
                foreach (var entry in value.EnumerateObject())
                {
                    found = Worst(found, CheckKey(entry.Name, Unwrap(writer, written.Members[0].Type), Unwrap(reader, read.Members[0].Type), path));
                    found = Worst(found, Walk(entry.Value, written.Members[1].Type, read.Members[1].Type, path));
                }

                return found;
            case (NodeKind.Opaque, _) or (NodeKind.Sequence, JsonValueKind.Array) or (NodeKind.Map, JsonValueKind.Object):
                return null;
            default:
                return written.Kind == read.Kind ? null : CreateTypeChange(path); // a polymorphic collection is written as an object
        }
    }

    private UnknownPart? WalkRecord(JsonElement value, LayoutNode written, LayoutNode read)
    {
        UnknownPart? found = null;
        foreach (var property in value.EnumerateObject())
        {
            if (FindMember(written, property.Name) is not { } member)
                continue;

            // The schema does not say whether the reader ignores case.
            var known = FindMember(read, member.Name) ?? FindMember(read, member.Name, StringComparison.OrdinalIgnoreCase);
            var path = $"{written.Name}.{member.Name}";
            var part = known switch
            {
                { Tag: not JsonLayout.ComputedTag } => Walk(property.Value, member.Type, known.Type, path),
                null when read.Size == JsonLayout.RejectsUnknown => new(path, IsUnreadable: true),
                not null when AcceptsUnreadProperties => null,
                _ => member.Tag == JsonLayout.ComputedTag || defaults.IsDefault(written, member, property.Value) ? null : new(path, IsUnreadable: false),
            };
            if (known is not { IsRemoved: true } || part is { IsUnreadable: true }) // the flag marks an intended change
                found = Worst(found, part);
        }

        foreach (var required in read.Members.Where(static member => member.Tag == JsonLayout.RequiredTag))
        {
            if (!value.EnumerateObject().Any(property => required.Name.Equals(property.Name, StringComparison.OrdinalIgnoreCase)))
                found = Worst(found, new($"{written.Name} without {required.Name}", IsUnreadable: true));
        }

        return found;
    }
}
