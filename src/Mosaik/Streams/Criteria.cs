using System.Collections.Immutable;
using System.Linq.Expressions;
using System.Text;
using Mosaik.Postcard;
using Mosaik.Streams.Protocol;
using PolyType;
using PolyType.Abstractions;

namespace Mosaik.Streams;

/// <summary>
/// A filter that selects the messages that a consumer receives. It consists of conditions on the message's fields or
/// properties, all of which must be true. The producer evaluates the filter, so that unwanted messages are not sent.
/// </summary>
/// <remarks>
/// <para>Filters are immutable, so each method returns a new filter. Fields and properties are identified by their names in the message's
/// type shape (PolyType's serialization metadata). An empty name refers to the message itself, for streams of simple values.</para>
/// <para>Equality conditions require a type with value equality, and ranges require a comparable type. Strings are compared ordinally, and
/// NaN is outside every range. Each value must have the type of its field or property, which is checked when the consumer is created.</para>
/// <para>A producer that does not support filters, or does not know the field or property, sends all messages, and the consumer filters them
/// with the same result. An empty filter adds no bytes on the wire.</para>
/// </remarks>
public sealed class Criteria : IEquatable<Criteria>
{
    /// <summary>The maximum number of conditions in a filter.</summary>
    public const int MaxConditions = 16;

    /// <summary>The maximum number of values in one condition.</summary>
    public const int MaxValues = 64;

    /// <summary>The maximum length of a field or property name, in UTF-8 bytes.</summary>
    public const int MaxMemberBytes = 128;

    /// <summary>The maximum size of an encoded value, in bytes.</summary>
    public const int MaxValueBytes = 256;

    /// <summary>The maximum size of an encoded filter, in bytes.</summary>
    public const int MaxBytes = 2048;

    private Criteria(ImmutableArray<Criterion> conditions)
    {
        Conditions = conditions;
        Encoded = CriteriaCodec.Encode(conditions);
    }

    /// <summary>The empty filter, which matches every message.</summary>
    public static Criteria Default { get; } = new([]);

    /// <summary>Whether the filter has no conditions, and so matches every message.</summary>
    public bool MatchesAll => Conditions.IsEmpty;

    /// <summary>The conditions, in the order in which they were added.</summary>
    internal ImmutableArray<Criterion> Conditions { get; }

    /// <summary>The encoded filter, which is appended to the subscription handshake. It is empty for <see cref="Default"/>.</summary>
    internal ReadOnlyMemory<byte> Encoded { get; }

    /// <summary>Returns a filter that also requires a field or property to equal one of the given values.</summary>
    /// <param name="member">The name of the field or property, or an empty string for the message itself.</param>
    /// <param name="anyOf">One or more values that match.</param>
    /// <typeparam name="TValue">The type of the field or property.</typeparam>
    /// <exception cref="ArgumentException">The filter would exceed a size limit.</exception>
    public Criteria WhereEqual<TValue>(string member, params ReadOnlySpan<TValue> anyOf) =>
        WithEqualityCondition(member, PostcardSerializer.Default.GetConverter<TValue>(), anyOf);

    /// <inheritdoc cref="WhereEqual{TValue}(string, ReadOnlySpan{TValue})"/>
    /// <typeparam name="TDatum">The message type.</typeparam>
    /// <typeparam name="TValue">The type of the field or property.</typeparam>
    /// <param name="member">
    /// An expression that selects the field or property, as in <c>(Reading r) => r.SensorId</c>.
    /// </param>
    /// <param name="anyOf">One or more values that match.</param>
    public Criteria WhereEqual<TDatum, TValue>(
        Expression<Func<TDatum, TValue>> member, params ReadOnlySpan<TValue> anyOf) =>
        WithEqualityCondition(GetMemberName(member), GetConverter(member), anyOf);

    /// <summary>Returns a filter that also requires a field or property to be greater than or equal to a value.</summary>
    /// <param name="member">The name of the field or property, or an empty string for the message itself.</param>
    /// <param name="from">The smallest value that matches.</param>
    /// <typeparam name="TValue">The type of the field or property.</typeparam>
    /// <exception cref="ArgumentException">The filter would exceed a size limit.</exception>
    public Criteria WhereAtLeast<TValue>(string member, TValue from) =>
        WithRangeCondition<TValue>(member, PostcardSerializer.Default.GetConverter<TValue>(), [from], []);

    /// <inheritdoc cref="WhereAtLeast{TValue}(string, TValue)"/>
    /// <typeparam name="TDatum">The message type.</typeparam>
    /// <typeparam name="TValue">The type of the field or property.</typeparam>
    public Criteria WhereAtLeast<TDatum, TValue>(Expression<Func<TDatum, TValue>> member, TValue from) =>
        WithRangeCondition(GetMemberName(member), GetConverter(member), [from], []);

    /// <summary>Returns a filter that also requires a field or property to be less than or equal to a value.</summary>
    /// <param name="member">The name of the field or property, or an empty string for the message itself.</param>
    /// <param name="to">The largest value that matches.</param>
    /// <typeparam name="TValue">The type of the field or property.</typeparam>
    /// <exception cref="ArgumentException">The filter would exceed a size limit.</exception>
    public Criteria WhereAtMost<TValue>(string member, TValue to) =>
        WithRangeCondition<TValue>(member, PostcardSerializer.Default.GetConverter<TValue>(), [], [to]);

    /// <inheritdoc cref="WhereAtMost{TValue}(string, TValue)"/>
    /// <typeparam name="TDatum">The message type.</typeparam>
    /// <typeparam name="TValue">The type of the field or property.</typeparam>
    public Criteria WhereAtMost<TDatum, TValue>(Expression<Func<TDatum, TValue>> member, TValue to) =>
        WithRangeCondition(GetMemberName(member), GetConverter(member), [], [to]);

    /// <summary>Returns a filter that also requires a field or property to be within an inclusive range.</summary>
    /// <param name="member">The name of the field or property, or an empty string for the message itself.</param>
    /// <param name="from">The smallest value that matches.</param>
    /// <param name="to">The largest value that matches.</param>
    /// <typeparam name="TValue">The type of the field or property.</typeparam>
    /// <exception cref="ArgumentException">The filter would exceed a size limit.</exception>
    public Criteria WhereBetween<TValue>(string member, TValue from, TValue to) =>
        WithRangeCondition<TValue>(member, PostcardSerializer.Default.GetConverter<TValue>(), [from], [to]);

    /// <inheritdoc cref="WhereBetween{TValue}(string, TValue, TValue)"/>
    /// <typeparam name="TDatum">The message type.</typeparam>
    /// <typeparam name="TValue">The type of the field or property.</typeparam>
    public Criteria WhereBetween<TDatum, TValue>(Expression<Func<TDatum, TValue>> member, TValue from, TValue to) =>
        WithRangeCondition(GetMemberName(member), GetConverter(member), [from], [to]);

    /// <inheritdoc/>
    public bool Equals(Criteria? other) => other is not null && Encoded.Span.SequenceEqual(other.Encoded.Span);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as Criteria);

    /// <inheritdoc/>
    public override int GetHashCode()
    {
        var hash = default(HashCode);
        hash.AddBytes(Encoded.Span);
        return hash.ToHashCode();
    }

    /// <inheritdoc/>
    public override string ToString() => MatchesAll ? "everything" : string.Join(" and ", Conditions);

    /// <summary>Creates a filter from received conditions, whose limits the caller has checked.</summary>
    internal static Criteria FromWire(ImmutableArray<Criterion> conditions) => new(conditions);

    /// <summary>
    /// Returns the converter for a field or property. It is obtained through the message's type shape if possible, because under Native AOT
    /// no separate shape may have been generated for the field's type.
    /// </summary>
    private static PostcardConverter<TValue> GetConverter<TDatum, TValue>(Expression<Func<TDatum, TValue>> member)
    {
        var name = GetMemberName(member);
        try
        {
            if (PostcardSerializer.ShapeOf<TDatum>() is IObjectTypeShape shape
                && shape.Properties.FirstOrDefault(p => p.Name == name)?.PropertyType is ITypeShape<TValue> type)
                return PostcardSerializer.Default.GetConverter(type);
        }
        catch (NotSupportedException)
        {
            // A message with a custom codec may have no shape. Fall back to the member type's converter.
        }

        return PostcardSerializer.Default.GetConverter<TValue>();
    }

    private static byte[] EncodeValue<TValue>(TValue value, PostcardConverter<TValue> converter)
    {
        if (value is null)
            throw new ArgumentNullException(nameof(value), "A filter value must not be null.");
        if (value is double.NaN or float.NaN)
            throw new ArgumentException("A filter value must not be NaN, because NaN cannot be compared.", nameof(value));
        var bytes = converter.Encode(value);
        return bytes.Length <= MaxValueBytes
            ? bytes
            : throw new ArgumentException(
                $"A filter value must be at most {MaxValueBytes} bytes when encoded, but this one is {bytes.Length}.", nameof(value));
    }

    private static string ValidateMemberName(string member)
    {
        ArgumentNullException.ThrowIfNull(member);
        return Encoding.UTF8.GetByteCount(member) <= MaxMemberBytes
            ? member
            : throw new ArgumentException($"The name of a field or property must be at most {MaxMemberBytes} bytes.", nameof(member));
    }

    private static string GetMemberName<TDatum, TValue>(Expression<Func<TDatum, TValue>> member)
    {
        ArgumentNullException.ThrowIfNull(member);
        return member.Body switch
        {
            ParameterExpression => "",
            MemberExpression { Expression: ParameterExpression } access => access.Member.Name,
            _ => throw new ArgumentException(
                $"'{member.Body}' is not a field or property of the message. Select one directly, as in r => r.SensorId.", nameof(member)),
        };
    }

    private Criteria WithEqualityCondition<TValue>(string member, PostcardConverter<TValue> converter, ReadOnlySpan<TValue> anyOf)
    {
        if (anyOf.Length is 0 or > MaxValues)
            throw new ArgumentException($"A filter must list 1 to {MaxValues} values, not {anyOf.Length}.", nameof(anyOf));
        var values = ImmutableArray.CreateBuilder<byte[]>(anyOf.Length);
        foreach (ref readonly var value in anyOf)
            values.Add(EncodeValue(value, converter));
        return WithCondition(new Criterion { Member = ValidateMemberName(member), AnyOf = values.MoveToImmutable(), ValueType = typeof(TValue) });
    }

    /// <summary>Adds a range condition. Each bound is a single value, or empty if that end is unbounded.</summary>
    private Criteria WithRangeCondition<TValue>(
        string member, PostcardConverter<TValue> converter, ReadOnlySpan<TValue> from, ReadOnlySpan<TValue> to) =>
        WithCondition(new Criterion
        {
            Member = ValidateMemberName(member),
            From = from.IsEmpty ? null : EncodeValue(from[0], converter),
            To = to.IsEmpty ? null : EncodeValue(to[0], converter),
            ValueType = typeof(TValue),
        });

    private Criteria WithCondition(Criterion condition)
    {
        if (Conditions.Length == MaxConditions)
            throw new ArgumentException($"A filter can have at most {MaxConditions} conditions.", nameof(condition));
        var criteria = new Criteria(Conditions.Add(condition));
        return criteria.Encoded.Length <= MaxBytes
            ? criteria
            : throw new ArgumentException(
                $"The encoded filter is {criteria.Encoded.Length} bytes, which exceeds the limit of {MaxBytes}. Use "
                + "fewer or shorter values.", nameof(condition));
    }
}
