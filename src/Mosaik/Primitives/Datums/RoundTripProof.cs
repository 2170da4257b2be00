using System.Collections;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Mosaik.Primitives;

/// <summary>
/// Proves from a type that its JSON loses no data, so that the writer need not decode a value for the <see cref="RoundTripVerifier"/>
/// (docs/reference/serialization.md#json-members). In case of doubt there is no proof, which only costs time.
/// </summary>
/// <remarks>
/// The proof covers built-in scalars, lists, and objects whose fields all belong to <see cref="VerbatimMembers"/>. Some risks depend on the
/// value, so <see cref="Covers{T}"/> still looks for them: a subclass, a local time, an undeclared enum value, and invalid UTF-16.
/// </remarks>
internal sealed class RoundTripProof
{
    // The limit also rejects recursive types, whose values can be too deep for the reader.
    private const int MaxDepth = 8;

    private static readonly Requirement Unconditional = static _ => true;

    private static readonly Type[] Scalars =
    [
        typeof(bool), typeof(byte), typeof(sbyte), typeof(short), typeof(ushort), typeof(int), typeof(uint), typeof(long), typeof(ulong), typeof(float),
        typeof(double), typeof(decimal), typeof(string), typeof(byte[]), typeof(Guid), typeof(DateTimeOffset), typeof(DateOnly), typeof(TimeOnly), typeof(TimeSpan),
    ];

    private static readonly Type[] Lists =
    [
        typeof(List<>), typeof(ImmutableArray<>), typeof(ImmutableList<>), typeof(IReadOnlyList<>), typeof(IReadOnlyCollection<>), typeof(IList<>), typeof(ICollection<>),
    ];

    private readonly Requirement _requirement;

    private RoundTripProof(Requirement requirement) => _requirement = requirement;

    /// <summary>What the proof requires of a value that is not null.</summary>
    private delegate bool Requirement(object value);

    /// <summary>Returns the proof for a type, or null if each of its values must be verified.</summary>
    public static RoundTripProof? Find(JsonTypeInfo type)
    {
        try
        {
            return HasPlainOptions(type.Options) && Prove(type.Options.FindContract(type.Type), depth: 0) is { } requirement && type.IsDeserializable()
                ? new(requirement)
                : null;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return null; // for example, a constructor has thrown, which the verification of each value reports
        }
    }

    /// <summary>Whether the proof applies to a value and its JSON. The serializer replaces invalid UTF-16 with U+FFFD.</summary>
    public bool Covers<T>(T value, ReadOnlySpan<byte> json) =>
        json.IndexOf(@"\uFFFD"u8) < 0 && json.IndexOf("\uFFFD"u8) < 0 && (ReferenceEquals(_requirement, Unconditional) || Holds(_requirement, value));

    // Native AOT cannot list the fields of a type.
    public static bool HasPlainOptions(JsonSerializerOptions options) => RuntimeFeature.IsDynamicCodeSupported && VerbatimMembers.HasStandardContracts(options)
#pragma warning disable SYSLIB0020 // the serializer still obeys this obsolete option
        && !options.IgnoreNullValues
#pragma warning restore SYSLIB0020
        && (options.Encoder is null || options.Encoder == JavaScriptEncoder.UnsafeRelaxedJsonEscaping)
        && IsPlain(options.NumberHandling, options.PreferredObjectCreationHandling)
        && options is
        {
            DefaultIgnoreCondition: JsonIgnoreCondition.Never, IgnoreReadOnlyFields: false, IgnoreReadOnlyProperties: false,
            MaxDepth: 0 or > 2 * MaxDepth, ReferenceHandler: null, RespectNullableAnnotations: false,
        };

    /// <summary>Whether a contract has no subclasses, callbacks or special handling.</summary>
    public static bool IsPlain([NotNullWhen(true)] JsonTypeInfo? contract) =>
        contract is { PolymorphismOptions: null, OnSerializing: null, OnSerialized: null, OnDeserializing: null, OnDeserialized: null }
        && IsPlain(contract.NumberHandling, contract.PreferredPropertyObjectCreationHandling);

    public static bool IsList(Type type) => type.IsSZArray || (type.IsGenericType && Lists.Contains(type.GetGenericTypeDefinition()));

    /// <summary>The properties that the serializer writes or reads.</summary>
    public static IEnumerable<JsonPropertyInfo> GetProperties(JsonTypeInfo contract) =>
        contract.Properties.Where(static property => property is not { Get: null, Set: null, AssociatedParameter: null });

    /// <summary>Whether an object loses no data if the values of its properties lose none.</summary>
    public static bool HasOnlyVerbatimData(JsonTypeInfo contract)
    {
        var remainingFields = MemberStorage.GetMembers(contract.Type).OfType<FieldInfo>().Select(static field => (field.DeclaringType, field.Name)).ToHashSet();
        foreach (var property in GetProperties(contract))
        {
            if (property is not { Get: not null, ShouldSerialize: null, IsExtensionData: false, CustomConverter: null } || property.GetIgnoreCondition() is not null
                || !IsPlain(property.NumberHandling, property.ObjectCreationHandling))
                return false;
            if (!contract.IsDeserialized(property))
                continue; // a computed property has no data, and any other property leaves its field in remainingFields
            if (!VerbatimMembers.IsVerbatim(contract, property) || MemberStorage.FindBackingField(property.AttributeProvider as MemberInfo) is not { } field)
                return false;
            remainingFields.Remove((field.DeclaringType, field.Name));
        }

        return remainingFields.Count == 0 && !contract.Type.IsExplicitLayout && CanConstruct(contract);
    }

    private static bool Holds(Requirement requirement, object? value) => value is null || requirement(value);

    private static bool IsPlain(JsonNumberHandling? numbers, JsonObjectCreationHandling? creation) =>
        (numbers is null or JsonNumberHandling.Strict or JsonNumberHandling.AllowReadingFromString) && creation != JsonObjectCreationHandling.Populate;

    private static Requirement? Prove(JsonTypeInfo? contract, int depth)
    {
        if (depth > MaxDepth || !IsPlain(contract))
            return null;
        if (contract.HasCustomConverter())
            return contract.Converter.GetType().DeclaringType == typeof(LenientEnumConverterFactory) ? Unconditional : null;

        // A local time can lie in the gap of a change to daylight saving time.
        if (contract.Type == typeof(DateTime))
            return static value => ((DateTime)value).Kind != DateTimeKind.Local;
        if (Scalars.Contains(contract.Type))
            return Unconditional;
        if (contract.Type.IsEnum)
            return ProveEnum(contract);
        return contract.HasProperties() ? ProveObject(contract, depth) : ProveList(contract, depth);
    }

    // The converter may write names, and a naming policy can give two members the same name. The proof therefore tries each member once.
    private static Requirement ProveEnum(JsonTypeInfo contract)
    {
        var members = Enum.GetValuesAsUnderlyingType(contract.Type).Cast<object>().Select(number => Enum.ToObject(contract.Type, number))
            .Where(member => member.Equals(JsonSerializer.Deserialize(JsonSerializer.SerializeToUtf8Bytes(member, contract), contract))).ToHashSet();
        return members.Contains;
    }

    private static Requirement? ProveList(JsonTypeInfo contract, int depth)
    {
        if (!IsList(contract.Type) || Prove(contract.GetElementContract(), depth + 1) is not { } element)
            return null;
        return value =>
        {
            if (value is not IList items)
                return false;
            for (var i = 0; !ReferenceEquals(element, Unconditional) && i < items.Count; i++)
            {
                if (!Holds(element, items[i]))
                    return false;
            }

            return true;
        };
    }

    private static Requirement? ProveObject(JsonTypeInfo contract, int depth)
    {
        if (!HasOnlyVerbatimData(contract))
            return null;
        var type = contract.Type;
        List<(Func<object, object?> Get, Requirement Requirement)> members = [];
        foreach (var property in GetProperties(contract))
        {
            if (property.Get is not { } getter || Prove(property.GetValueContract(), depth + 1) is not { } requirement)
                return null;
            if (contract.IsDeserialized(property) && !ReferenceEquals(requirement, Unconditional))
                members.Add((getter, requirement));
        }

        return type.IsSealed && members.Count == 0 ? Unconditional : value =>
        {
            if (value.GetType() != type)
                return false;
            foreach (var (get, requirement) in members)
            {
                if (!Holds(requirement, get(value)))
                    return false;
            }

            return true;
        };
    }

    // A constructor that receives a verbatim member runs no other code. A constructor without parameters does not depend on the value.
    private static bool CanConstruct(JsonTypeInfo contract) =>
        contract.Properties.Any(static property => property.AssociatedParameter is { IsMemberInitializer: false }) || contract.CreateObject?.Invoke() is not null;
}
