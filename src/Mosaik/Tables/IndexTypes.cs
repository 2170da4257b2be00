using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;

namespace Mosaik.Collections;

/// <summary>Maps .NET types to an <see cref="IndexType"/>. An application's JSON converter is examined by running it on sample values.</summary>
/// <remarks>The key of a local <see cref="DateTime"/> depends on the time zone, so the state machine must not use this class.</remarks>
internal static class IndexTypes
{
    private static readonly Dictionary<Type, (IndexType Type, object Sample, string Json, string OtherJson)> BuiltInTypes = new (IndexType, object[], string, string)[]
    {
        (IndexType.String, ["7", '7'], "\"7\"", "\"8\""),
        (IndexType.Integer, [(sbyte)12, (byte)12, (short)12, (ushort)12, 12, 12u, 12L, 12ul, (Int128)12, (UInt128)12], "12", "3"),
        (IndexType.Decimal, [12.5m], "12.5", "3"),
        (IndexType.Boolean, [true], "true", "false"),
        (IndexType.Guid, [new Guid(10, 0, 0, new byte[8])], "\"0000000a-0000-0000-0000-000000000000\"", "\"0000000b-0000-0000-0000-000000000000\""),
        (IndexType.Timestamp, [DateTime.UnixEpoch.AddDays(1), DateTimeOffset.UnixEpoch.AddDays(1)], "\"1970-01-02T00:00:00Z\"", "\"2001-02-03T04:05:06Z\""),
        (IndexType.Timestamp, [new DateOnly(1970, 1, 2)], "\"1970-01-02\"", "\"2001-02-03\""),
        (IndexType.Duration, [new TimeSpan(13, 2, 0), new TimeOnly(13, 2)], "\"13:02:00\"", "\"04:05:06\""),
        (IndexType.Bytes, [new byte[] { 0xff }], "\"/w==\"", "\"AAAA\""),
    }.SelectMany(static row => row.Item2.Select(sample => (row.Item1, sample, row.Item3, row.Item4))).ToDictionary(static row => row.sample.GetType());

    private static readonly (IndexType Type, object Value, string Unusual, string Malformed)[] Spellings =
    [
        (IndexType.Decimal, 12m, "012", "01a"),
        (IndexType.Guid, Guid.AllBitsSet, "FFFFFFFF-ffff-ffff-ffff-ffffffffffff", "GFFFFFFF-ffff-ffff-ffff-ffffffffffff"),
        (IndexType.Timestamp, DateTime.UnixEpoch.AddYears(54), "2024-01-01T00:00Z", "2024-13-13T00:00Z"),
        (IndexType.Duration, new TimeSpan(13, 2, 0), "13:02", "13:62"),
    ];

    /// <summary>Whether a local time can differ from the same instant in UTC on this machine.</summary>
    public static bool HasLocalOffset => TimeZoneInfo.Local is var zone && (zone.BaseUtcOffset != TimeSpan.Zero || zone.SupportsDaylightSavingTime);

    /// <inheritdoc cref="IndexMemberBinding.ComparesWallClock"/>
    public static bool ComparesWallClock(Type type) => (Nullable.GetUnderlyingType(type) ?? type) == typeof(DateTime) && HasLocalOffset;

    /// <summary>Returns the kind of a <see cref="DateTime"/>. The least and the greatest time are not readings of a clock, and have no meaningful kind.</summary>
    public static DateTimeKind? GetKind(object? value) => value is DateTime time && time != DateTime.MinValue && time != DateTime.MaxValue ? time.Kind : null;

    /// <summary>Returns how a built-in type or an enum is indexed, or null for any other type.</summary>
    public static IndexType? FindBuiltInType(Type type)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        return type.IsEnum ? IndexType.Enum : BuiltInTypes.TryGetValue(type, out var builtIn) ? builtIn.Type : null;
    }

    /// <summary>Returns the order that LINQ uses for an application's type, or null if the type is built in or has no order.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "Comparer<T>.Default keeps the interfaces that it uses.")]
    [UnconditionalSuppressMessage("Trimming", "IL2090", Justification = "Comparer<T>.Default keeps the interfaces that it uses.")]
    public static Comparison<object>? FindOwnOrder<T>()
    {
        var type = Nullable.GetUnderlyingType(typeof(T)) ?? typeof(T);
        var isComparable = Array.Exists(type.GetInterfaces(), static contract =>
            contract == typeof(IComparable) || (contract.IsGenericType && contract.GetGenericTypeDefinition() == typeof(IComparable<>)));
        return isComparable && FindBuiltInType(type) is null ? static (left, right) => Comparer<T>.Default.Compare((T)left, (T)right) : null;
    }

    /// <summary>Whether a type is a record whose <c>Equals</c> the compiler has written. In case of doubt the answer is false, which only costs time.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "A trimmed method gives the answer false.")]
    public static bool HasGeneratedEquality(Type type) =>
        type.GetMethod(nameof(Equals), [type])?.IsDefined(typeof(CompilerGeneratedAttribute), inherit: false) == true;

    /// <summary>Writes a value of a built-in type or an enum. Returns false for any other value.</summary>
    public static bool TryWrite(ref PostcardWriter writer, object value, bool ignoresCase) => value switch
    {
        string text => IndexKeyWriter.WriteString(ref writer, text, ignoresCase),
        Guid id => IndexKeyWriter.WriteGuid(ref writer, id),
        long or int or short or sbyte or ulong or uint or ushort or byte or Enum =>
            TableKeyEncoder.WriteNumber(ref writer, IndexKeyWriter.ToInteger((IConvertible)value)),
        DateTimeOffset time => TableKeyEncoder.WriteNumber(ref writer, time.UtcTicks),
        DateTime time => TableKeyEncoder.WriteNumber(ref writer, (time.Kind == DateTimeKind.Local ? time.ToUniversalTime() : time).Ticks),
        DateOnly date => TableKeyEncoder.WriteNumber(ref writer, date.DayNumber * TimeSpan.TicksPerDay),
        TimeOnly time => TableKeyEncoder.WriteNumber(ref writer, time.Ticks),
        TimeSpan span => TableKeyEncoder.WriteNumber(ref writer, span.Ticks),
        bool flag => IndexKeyWriter.WriteBoolean(ref writer, flag),
        decimal number => IndexKeyWriter.WriteDecimal(ref writer, number),
        char character => IndexKeyWriter.WriteString(ref writer, [character], ignoresCase),
        byte[] bytes => IndexKeyWriter.WriteString(ref writer, bytes, ignoresCase: false),
        Int128 number => TableKeyEncoder.WriteNumber(ref writer, number),
        UInt128 number => TableKeyEncoder.WriteNumber(ref writer, number, isNegative: false),
        _ => false,
    };

    /// <summary>Returns a member without a path, or throws the exception that <paramref name="refuse"/> creates from a reason and a fix.</summary>
    public static IndexMember Describe(JsonTypeInfo contract, bool hasConverter, Func<string, string, Exception> refuse)
    {
        var type = Nullable.GetUnderlyingType(contract.Type) ?? contract.Type;
        if (BuiltInTypes.TryGetValue(type, out var builtIn) || type.IsEnum)
        {
            var values = type.IsEnum ? [.. Enum.GetNames(type).Select(name => Enum.Parse(type, name))] : new[] { builtIn.Sample };
            var member = type.IsEnum ? new IndexMember(IndexType.Enum) { EnumNames = GetEnumNames(type, contract) } : new(builtIn.Type);
            return Array.TrueForAll(values, value => TrySerialize(value, contract) is not { } json || HasSameKey(member, json, value)) ? member : throw refuse(
                $"its JSON converter writes {type.GetDisplayName()} in a format that the replicas cannot order", "Index a property without that converter");
        }

        if (hasConverter && TrySerialize(CreateZero(type), contract) is not [(byte)'{' or (byte)'[', ..])
            return new(FindWrappedType(contract) ?? IndexType.Scalar);
        throw refuse($"{type.GetDisplayName()} has no order in an index", contract.Kind switch
        {
            JsonTypeInfoKind.Enumerable or JsonTypeInfoKind.Dictionary => "Store each element as a row of another table, whose key is the element and this row's key",
            JsonTypeInfoKind.Object => "Pass one lambda for each of its members",
            _ => "Use a string, an integer, a decimal, a Boolean, an enum, a Guid, a date, a time or a byte array",
        });
    }

    /// <summary>Returns one of two different JSON values of a built-in type, or null for other types.</summary>
    public static string? FindSampleJson(Type type, bool isFirst) =>
        BuiltInTypes.TryGetValue(Nullable.GetUnderlyingType(type) ?? type, out var builtIn) ? isFirst ? builtIn.Json : builtIn.OtherJson : null;

    [UnconditionalSuppressMessage("Trimming", "IL2067", Justification = "The default value of a struct needs no constructor.")]
    public static object? CreateZero(Type type) => type.IsValueType && Nullable.GetUnderlyingType(type) is null ? RuntimeHelpers.GetUninitializedObject(type) : null;

    /// <inheritdoc cref="JsonDefaults.Probe"/>
    public static T? Probe<T>(Func<T?> run)
        where T : class => JsonDefaults.Probe(run);

    private static byte[]? TrySerialize(object? value, JsonTypeInfo contract) => Probe(() => JsonSerializer.SerializeToUtf8Bytes(value, contract));

    private static bool HasSameKey(IndexMember member, ReadOnlySpan<byte> json, object? value)
    {
        var writer = new PostcardWriter(stackalloc byte[128]);
        member.WriteKey(json, ref writer);
        var length = writer.Position;
        var isSame = value is not null && TryWrite(ref writer, value, ignoresCase: false) && writer.Written[..length].SequenceEqual(writer.Written[length..]);
        writer.Dispose();
        return isSame;
    }

    // A converter parses a type if it rewrites an unusual spelling of a value and rejects a near miss. Reflection on the id's fields would
    // give another answer under Native AOT.
    private static IndexType? FindWrappedType(JsonTypeInfo contract)
    {
        foreach (var (type, value, unusual, malformed) in Spellings)
        {
            if (Rewrite(unusual) is { } json && !Ascii.Equals(json, $"\"{unusual}\"") && HasSameKey(new(type), json, value) && Rewrite(malformed) is null)
                return type;
        }

        return null;

        byte[]? Rewrite(string text) => Probe(() => JsonSerializer.SerializeToUtf8Bytes(JsonSerializer.Deserialize($"\"{text}\"", contract), contract));
    }

    // Even an enum that this release writes as a number needs its names, because the CLI or another release may write those.
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "The trimmer keeps the fields of an enum.")]
    private static (byte[], Int128)[] GetEnumNames(Type type, JsonTypeInfo contract)
    {
        SortedDictionary<string, Int128> values = new(StringComparer.Ordinal);
        foreach (var name in Enum.GetNames(type))
        {
            var value = (Enum)Enum.Parse(type, name);
            values.TryAdd(type.GetField(name)?.GetCustomAttribute<JsonStringEnumMemberNameAttribute>()?.Name ?? name, IndexKeyWriter.ToInteger(value));
            if (TrySerialize(value, contract) is [(byte)'"', ..] json)
                values[JsonElement.Parse(json).ToString()] = IndexKeyWriter.ToInteger(value);
        }

        return [.. values.Select(static pair => (Encoding.UTF8.GetBytes(pair.Key), pair.Value))];
    }
}
