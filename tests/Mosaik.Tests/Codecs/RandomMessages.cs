using System.Collections;
using System.Collections.Immutable;
using System.Globalization;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json.Serialization;

namespace Mosaik.Tests.Codecs;

/// <summary>Generates message types and their values from a seed, including values that JSON changes or refuses.</summary>
internal sealed class RandomMessages(int seed)
{
    private const BindingFlags Fields = BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;

    private static readonly Type[] Leaves =
    [
        typeof(bool), typeof(byte), typeof(sbyte), typeof(short), typeof(ushort), typeof(int), typeof(uint), typeof(long), typeof(ulong), typeof(float), typeof(double),
        typeof(decimal), typeof(string), typeof(byte[]), typeof(Guid), typeof(DateTime), typeof(DateTimeOffset), typeof(DateOnly), typeof(TimeOnly), typeof(TimeSpan),
        typeof(DayOfWeek), typeof(Tiny), typeof(Wide), typeof(Tick), typeof(Point), typeof(Animal), typeof(Defaults), typeof(Annotated), typeof(Empty),
    ];

    private static readonly Type[] Containers =
    [
        typeof(List<>), typeof(IReadOnlyList<>), typeof(IList<>), typeof(ICollection<>), typeof(IReadOnlyCollection<>), typeof(ImmutableArray<>), typeof(ImmutableList<>),
        typeof(Pair<,>), typeof(Pair<,>), typeof(Pair<,>), typeof(ValueTuple<,>), typeof(Computed<>), typeof(Dictionary<,>), typeof(IReadOnlyDictionary<,>), typeof(Nullable<>), typeof(Array),
    ];

    private readonly Random _random = new(seed);

    public enum Tiny : sbyte
    {
        Negative = -1,
        Zero,
    }

    [Flags]
    public enum Wide : ulong
    {
        None = 0,
        Top = 1UL << 63,
    }

    /// <summary>Describes every run-time type, field and bit of a value, independently of any serializer.</summary>
    public static string Describe(object? value) => value switch
    {
        null => "null",
        string text => $"'{string.Join(' ', text.Select(static character => (int)character))}'",
        double number => $"{BitConverter.DoubleToInt64Bits(number)}d",
        float number => $"{BitConverter.SingleToInt32Bits(number)}f",
        _ when value is Enum || value.GetType().IsPrimitive => string.Create(CultureInfo.InvariantCulture, $"{value.GetType().Name} {value}"),
        IEnumerable items => $"{value.GetType()}[{string.Join(", ", items.Cast<object?>().Select(Describe))}]",
        _ => $"{value.GetType()}({string.Join(", ", value.GetType().GetFields(Fields).Select(field => $"{field.Name}: {Describe(field.GetValue(value))}"))})",
    };

    public Type NextType(int depth = 3)
    {
        if (depth == 0 || _random.Next(5) == 0)
            return Pick(Leaves);
        var (container, inner) = (Pick(Containers), NextType(depth - 1));
        return container == typeof(Array) ? inner.MakeArrayType()
            : container == typeof(Nullable<>) ? inner.IsValueType && Nullable.GetUnderlyingType(inner) is null ? container.MakeGenericType(inner) : inner
            : container.Name.Contains("Dictionary", StringComparison.Ordinal) ? container.MakeGenericType(Pick(typeof(string), typeof(int), typeof(ulong), typeof(Guid)), inner)
            : container.GetGenericArguments().Length == 2 ? container.MakeGenericType(inner, NextType(depth - 1))
            : container.MakeGenericType(inner);
    }

    public object? NextValue(Type type) =>
        _random.Next(8) == 0 ? (type.IsValueType && Nullable.GetUnderlyingType(type) is null ? RuntimeHelpers.GetUninitializedObject(type) : null) : NextPresent(Nullable.GetUnderlyingType(type) ?? type);

    private T Pick<T>(params T[] choices) => choices[_random.Next(choices.Length)];

    private bool IsRare() => _random.Next(30) == 0;

    private long NextBits() => _random.Next(4) == 0 ? Pick(long.MinValue, long.MaxValue, -1, 0, int.MinValue, int.MaxValue) : _random.NextInt64(long.MinValue, long.MaxValue) >> _random.Next(64);

    private long NextTicks() => _random.Next(4) == 0 ? Pick(0, 1, DateTime.MaxValue.Ticks) : _random.NextInt64(DateTime.MaxValue.Ticks);

    private object NextPresent(Type type) => type.IsEnum ? Enum.ToObject(type, NextPresent(Enum.GetUnderlyingType(type))) : type.Name switch
    {
        "Boolean" => _random.Next(2) == 0,
        "Byte" => (byte)NextBits(),
        "SByte" => (sbyte)NextBits(),
        "Int16" => (short)NextBits(),
        "UInt16" => (ushort)NextBits(),
        "Int32" => (int)NextBits(),
        "UInt32" => (uint)NextBits(),
        "Int64" => NextBits(),
        "UInt64" => (ulong)NextBits(),
        "Single" => IsRare() ? Pick(float.NaN, float.PositiveInfinity) : Pick(-0f, float.Epsilon, float.MinValue, BitConverter.Int32BitsToSingle(_random.Next())),
        "Double" => IsRare() ? Pick(double.NaN, double.NegativeInfinity) : Pick(-0d, double.Epsilon, double.MinValue, BitConverter.Int64BitsToDouble(_random.NextInt64())),
        "Decimal" => Pick(1.10m, decimal.MinValue, new(0, 0, 0, IsRare(), (byte)_random.Next(29)), new((int)NextBits(), (int)NextBits(), (int)NextBits(), IsRare(), (byte)_random.Next(29))),
        "String" => string.Concat(Enumerable.Range(0, Pick(0, 1, 3, 50)).Select(index =>
            index == 0 && IsRare() ? Pick("\ud83d", "\ude00") : Pick("a", "\0", "\"", "\\", "<", "+", "ë", "😀", "\ufffd", "\uffff", "$"))),
        "Guid" => new Guid(_random.GetItems<byte>([0, 1, 128, 255], 16)),
        "DateTime" => new DateTime(NextTicks(), IsRare() ? DateTimeKind.Local : Pick(DateTimeKind.Utc, DateTimeKind.Unspecified)),
        "DateTimeOffset" => new DateTimeOffset(Math.Clamp(NextTicks(), TimeSpan.TicksPerDay, DateTime.MaxValue.Ticks - TimeSpan.TicksPerDay), TimeSpan.FromMinutes(_random.Next(-840, 841))),
        "DateOnly" => DateOnly.FromDateTime(new DateTime(NextTicks())),
        "TimeOnly" => TimeOnly.FromDateTime(new DateTime(NextTicks())),
        "TimeSpan" => new TimeSpan(NextBits()),
        nameof(Animal) when IsRare() => new Dog("Rex", "Beagle"),
        _ when type.IsAssignableTo(typeof(IEnumerable)) => NextCollection(type),
        _ => NextObject(type),
    };

    private object NextObject(Type type)
    {
        var value = RuntimeHelpers.GetUninitializedObject(type);
        foreach (var field in type.GetFields(Fields))
            field.SetValue(value, NextValue(field.FieldType));
        return value;
    }

    private object NextCollection(Type type)
    {
        var arguments = type.GetElementType() is { } element ? [element] : type.GenericTypeArguments;
        var method = typeof(RandomMessages).GetMethod(arguments.Length == 2 ? nameof(NextDictionary) : nameof(NextList), Fields)!; // declared below
        return method.MakeGenericMethod(arguments).Invoke(this, [type])!; // neither returns null
    }

    private object NextList<T>(Type type)
    {
        var items = Enumerable.Range(0, _random.Next(4)).Select(_ => (T)NextValue(typeof(T))!).ToArray(); // null is intended
        IReadOnlyList<T> literal = [.. items];
        object[] candidates = [items, items.ToList(), items.ToImmutableArray(), items.ToImmutableList(), items.AsReadOnly(), literal, IsRare() ? new LinkedList<T>(items) : items];
        return Pick([.. candidates.Where(type.IsInstanceOfType)]);
    }

    private object NextDictionary<TKey, T>(Type type)
        where TKey : notnull
    {
        var entries = new Dictionary<TKey, T>(IsRare() ? StringComparer.OrdinalIgnoreCase as IEqualityComparer<TKey> : null);
        for (var count = _random.Next(4); count > 0; count--)
            entries[(TKey)NextPresent(typeof(TKey))] = (T)NextValue(typeof(T))!; // null is intended
        return type.IsInterface && IsRare() ? entries.AsReadOnly() : entries;
    }

    public readonly record struct Point(double X, float? Y);

    public sealed record Tick(string Symbol, long Sequence, decimal Price, DateTime Time, DayOfWeek Day = DayOfWeek.Friday);

    public record Animal(string Name);

    public sealed record Dog(string Name, string Breed) : Animal(Name);

    public sealed record Empty;

    public sealed class Defaults
    {
        public int Scale { get; init; } = 1;

        public string Unit { get; set; } = "kg";

        public required List<int> Steps { get; init; } = [1, 2];
    }

    public sealed class Annotated
    {
        [JsonPropertyName("größe")]
        public int Size { get; set; }

        [JsonInclude]
        [JsonPropertyOrder(-1)]
        public string? Secret { get; private set; }

        [JsonIgnore]
        public bool IsLarge => Size > 10;
    }

    public sealed class Pair<TFirst, TSecond>
    {
        public TFirst? First { get; set; }

        public TSecond? Second { get; init; }
    }

    public sealed class Computed<T>
    {
        public T? Value { get; set; }

        public byte Divisor { get; set; }

        public int Quotient => 1000 / (Divisor - 1); // throws for some values
    }
}
