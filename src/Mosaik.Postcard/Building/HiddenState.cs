using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Building;

/// <summary>Detects object state that serialization would omit, so that the type is rejected instead of silently losing data.</summary>
internal static class HiddenState
{
    private const BindingFlags DeclaredFields =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    /// <summary>Whether a member stores a value instead of computing it: it is a field, has a setter, or has a generated getter.</summary>
    public static bool StoresValue(IPropertyShape property) => property.MemberInfo switch
    {
        FieldInfo => true,
        PropertyInfo p => p.SetMethod is not null
            || p.GetMethod?.IsDefined(typeof(CompilerGeneratedAttribute), inherit: false) == true,
        _ => false,
    };

    /// <summary>
    /// Guesses whether a get-only property exposes a private field. Returns true if a private field has the property's name, or if the
    /// property and a private field are both collections or both numbers.
    /// </summary>
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification =
        "Without dynamic code, fields may have been trimmed, so every collection is checked.")]
    public static bool MayExposePrivateField(IPropertyShape property)
    {
        var isCollection = IsCollection(property.PropertyType.Type);
        if (isCollection && !RuntimeFeature.IsDynamicCodeSupported)
            return true;
        for (var current = property.DeclaringType.Type; current is not null; current = current.BaseType)
        {
            foreach (var field in current.GetFields(DeclaredFields).Where(static f => !f.IsPublic))
            {
                var isBackingField = field.Name.EndsWith("k__BackingField", StringComparison.Ordinal);
                var hasSameName = string.Equals(StripDecorations(field.Name), property.Name, StringComparison.OrdinalIgnoreCase);
                var hasSimilarType = isCollection ? IsCollection(field.FieldType) : IsNumber(field.FieldType) && IsNumber(property.PropertyType.Type);
                if (hasSameName || (hasSimilarType && !isBackingField))
                    return true;
            }
        }

        return false;
    }

    /// <summary>Whether instances of a type hold any state. Called for types that have no serialized members.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification =
        "Trimmed fields are missed, but framework types, the likeliest mistake, are recognized by namespace.")]
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "The same holds for base types.")]
    public static bool HasInstanceState(Type type)
    {
        if (type == typeof(ValueTuple))
            return false;
        if (type.Namespace is { } name && (name == "System" || name.StartsWith("System.", StringComparison.Ordinal)))
            return true;
        for (var current = type; current is not null && current != typeof(object); current = current.BaseType)
        {
            if (current.GetFields(DeclaredFields).Length > 0)
                return true;
        }

        return false;
    }

    /// <summary>
    /// Whether a member is a get-only number or string that is set through the constructor. If the constructor transforms its argument,
    /// deserialization applies the transformation a second time and changes the value.
    /// </summary>
    public static bool MayBeConvertedTwice(WireMember member) =>
        member is { Parameter: not null, Property.MemberInfo: PropertyInfo { CanWrite: false } property }
        && (IsNumber(property.PropertyType) || property.PropertyType == typeof(string))
        && property.DeclaringType?.Assembly != typeof(object).Assembly; // not a core library type

    private static bool IsNumber(Type type) => Type.GetTypeCode(type) is >= TypeCode.SByte and <= TypeCode.Decimal;

    private static bool IsCollection(Type type) => type != typeof(string) && type.IsAssignableTo(typeof(IEnumerable));

    private static string StripDecorations(string field) => field switch
    {
        ['<', ..] => field[1..].Split('>')[0], // the compiler's "<lines>P" becomes "lines"
        ['m', '_', ..] => field[2..],
        _ => field.Trim('_'),
    };
}
