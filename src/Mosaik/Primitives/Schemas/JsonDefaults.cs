using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>Finds what a property reads as if the JSON lacks it, by deserializing an empty object twice.</summary>
/// <remarks>
/// A default is recorded only if the code states it as a literal. A value from the configuration or the machine may differ after a restart,
/// which must not make an unchanged program look like a new release.
/// </remarks>
internal sealed class JsonDefaults(JsonTypeInfo type)
{
    /// <summary>
    /// Markers that take the place of a default's JSON: a value that differs for each read, a date that may come from the clock, null in a
    /// non-nullable property, and a property that is not serialized.
    /// </summary>
    public const string Varying = "?", Date = "~", ForbiddenNull = "!", Unwritten = "/";

    private const int MaxLength = 200;

    private static readonly ConditionalWeakTable<JsonSerializerOptions, JsonSerializerOptions> LenientOptions = [], StoredOptions = [];

    private readonly object? _first = Probe(() => JsonSerializer.Deserialize("{}", GetLenientContract(type)));
    private readonly object? _second = Probe(() => JsonSerializer.Deserialize("{}", GetLenientContract(type)));

    /// <summary>Returns a contract of the same type that requires no property.</summary>
    public static JsonTypeInfo GetLenientContract(JsonTypeInfo type) => LenientOptions.GetValue(type.Options, CreateLenientOptions).GetTypeInfo(type.Type);

    public static bool IsLiteral(string? json) => json is not (null or Varying or Date or ForbiddenNull or Unwritten);

    /// <summary>
    /// Returns an <c>init</c> property to which the constructor gives a constant that the type's source-generated contract overwrites, or null.
    /// An empty string, a time and a generated id are no defaults.
    /// </summary>
    public static string? FindIgnoredInitializer(JsonTypeInfo type) => Probe(() =>
    {
        var properties = type.Properties.Where(static property => property is { AssociatedParameter.IsMemberInitializer: true, IsRequired: false }).ToList();
        if (properties.Count == 0 || type.ConstructorAttributeProvider is not ConstructorInfo constructor)
            return null;
        var arguments = new object?[constructor.GetParameters().Length];
        var (first, second) = (constructor.Invoke(arguments), constructor.Invoke(arguments));
        var ignored = properties.Find(property => property.Get?.Invoke(first) is { } value && value is (ValueType or string) and not ("" or DateTime or DateTimeOffset or DateOnly)
            && !IsZero(value, property.PropertyType) && value.Equals(property.Get(second)));
        return ignored is null ? null : $"{type.Type.GetDisplayName()}.{(ignored.AttributeProvider as MemberInfo)?.Name ?? ignored.Name}";
    });

    /// <summary>Returns the JSON of a property's default, a marker, or null if the default is unknown.</summary>
    public string? Find(JsonPropertyInfo property) => property.IsRequired ? null : Probe(() => Describe(property));

    /// <summary>Returns the JSON of a property's default, even if it is not a literal. Returns null if the default is unknown or varies.</summary>
    public string? FindValue(JsonPropertyInfo property)
    {
        var json = Write(_first);
        return json?.Length <= MaxLength && json == Write(_second) ? json : null;

        // Only the whole object shows the effect of a property's own converter. Computed properties must not run, because the object is made up.
        string? Write(object? owner) =>
            Probe(() => owner is null ? null : JsonSerializer.SerializeToElement(owner, StoredOptions.GetValue(type.Options, CreateStoredOptions).GetTypeInfo(type.Type))
                .GetProperty(property.Name).GetRawText())
            ?? Probe(() => (owner is null ? property.AssociatedParameter?.DefaultValue : property.Get?.Invoke(owner)) is { } value && property.GetValueContract() is { } contract
                ? JsonSerializer.Serialize(value, contract)
                : null);
    }

    /// <summary>Runs the application's constructor, getter or converter on a made-up value. Returns null if the application rejects that value.</summary>
    public static T? Probe<T>(Func<T?> run)
        where T : class
    {
        try
        {
            return run();
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return null;
        }
    }

    [UnconditionalSuppressMessage("Trimming", "IL2067", Justification = "The default value of a struct needs no constructor.")]
    private static bool IsZero(object value, Type type) =>
        type.IsValueType && Nullable.GetUnderlyingType(type) is null && value.Equals(RuntimeHelpers.GetUninitializedObject(type));

    // Searches the constructors' IL for "this.field = constant". The constant of a struct such as decimal needs a constructor call.
    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "A constructor whose IL is missing or different has no literal.")]
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "A constructor that was trimmed has no literal.")]
    private static bool HasLiteralInitializer(FieldInfo? field)
    {
        const byte LoadThis = 0x02, NewObject = 0x73, StoreField = 0x7d;
        if (!RuntimeFeature.IsDynamicCodeSupported || field?.DeclaringType is not { } owner)
            return false;
        var isBuiltInStruct = field.FieldType.IsValueType && MemberStorage.IsFrameworkType(field.FieldType);
        return owner.GetConstructors(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic)
            .Select(static constructor => constructor.GetMethodBody()?.GetILAsByteArray() ?? [])
            .Any(code => Enumerable.Range(0, code.Length).Any(i => code[i] == LoadThis && StoresConstant(code.AsSpan(i + 1))));

        bool StoresConstant(ReadOnlySpan<byte> code) => code switch
        {
            [StoreField, _, _, _, _, ..] => BinaryPrimitives.ReadInt32LittleEndian(code[1..]) == field.MetadataToken,
            [(>= 0x15 and <= 0x1e) or (>= 0x67 and <= 0x6e), .. var rest] => StoresConstant(rest), // ldc.i4.N and conv
            [0x1f, _, .. var rest] => StoresConstant(rest), // ldc.i4.s
            [0x20 or 0x22 or 0x72, _, _, _, _, .. var rest] => StoresConstant(rest), // ldc.i4, ldc.r4 and ldstr
            [0x21 or 0x23, _, _, _, _, _, _, _, _, .. var rest] => StoresConstant(rest), // ldc.i8 and ldc.r8
            [NewObject, _, _, _, _, .. var rest] => isBuiltInStruct && StoresConstant(rest),
            _ => false,
        };
    }

    private static JsonSerializerOptions CreateLenientOptions(JsonSerializerOptions options) => ModifyProperties(options, static property => property.IsRequired = false);

    private static JsonSerializerOptions CreateStoredOptions(JsonSerializerOptions options) => ModifyProperties(options, static property =>
    {
        if (property is { Set: null, AssociatedParameter: null })
            property.Get = null;
    });

    private static JsonSerializerOptions ModifyProperties(JsonSerializerOptions options, Action<JsonPropertyInfo> modify)
    {
        var resolver = options.TypeInfoResolver?.WithAddedModifier(type => type.Properties.ToList().ForEach(modify));
        var modified = new JsonSerializerOptions(options) { TypeInfoResolver = resolver, RespectNullableAnnotations = false, RespectRequiredConstructorParameters = false };
        modified.MakeReadOnly();
        return modified;
    }

    private string? Describe(JsonPropertyInfo property)
    {
        var parameter = property.AssociatedParameter is { HasDefaultValue: true } optional ? optional : null;
        object? value, again;
        if (_first is not null && _second is not null && property.Get is { } getter)
            (value, again) = (getter(_first), getter(_second));
        else if (parameter?.DefaultValue is { } constant)
            value = again = constant;
        else
            return null;
        if (value is null)
            return property.IsGetNullable ? "null" : ForbiddenNull;
        if (property.GetValueContract() is not { } contract)
            return null;
        var json = JsonSerializer.Serialize(value, contract);
        if (json != JsonSerializer.Serialize(value, contract))
            return null; // the converter varies, for example because it encrypts
        if (json != JsonSerializer.Serialize(again, contract))
            return Varying;

        // The compiler loads string.Empty and decimal.One from fields.
        var isLiteral = value is "" or 1m || IsZero(value, property.PropertyType) || value.Equals(parameter?.DefaultValue)
            || HasLiteralInitializer(MemberStorage.FindBackingField(property.AttributeProvider as MemberInfo));
        if (isLiteral)
            return json.Length <= MaxLength ? json : null;
        return value is DateTime { Year: > 1970 and < 9999 } or DateTimeOffset { Year: > 1970 and < 9999 } or DateOnly { Year: > 1970 and < 9999 } ? Date : null;
    }
}
