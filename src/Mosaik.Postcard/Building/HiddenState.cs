using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using PolyType.Abstractions;

namespace Mosaik.Postcard.Building;

/// <summary>
/// Finds what an object holds and its image would leave out, so that the type is refused instead of arriving without it.
/// </summary>
internal static class HiddenState
{
    private const BindingFlags OwnFields =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    /// <summary>
    /// Whether a member that cannot be set from outside holds a value of its own. One that is computed from others does
    /// not: the compiler writes the getters of those that hold one.
    /// </summary>
    public static bool IsHeldBy(IPropertyShape property) => property.MemberInfo switch
    {
        FieldInfo => true,
        PropertyInfo p => p.SetMethod is not null
            || p.GetMethod?.IsDefined(typeof(CompilerGeneratedAttribute), inherit: false) == true,
        _ => false,
    };

    /// <summary>
    /// Whether a member that counts as computed may show a private field instead: there is one of its name, or both are collections
    /// or numbers.
    /// </summary>
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification =
        "Where fields may have been trimmed, which is where dynamic code is missing, every collection is suspected.")]
    public static bool MayBeShownBy(IPropertyShape property)
    {
        var isCollection = IsCollection(property.PropertyType.Type);
        if (isCollection && !RuntimeFeature.IsDynamicCodeSupported)
            return true;
        for (var part = property.DeclaringType.Type; part is not null; part = part.BaseType)
        {
            foreach (var field in part.GetFields(OwnFields).Where(static f => !f.IsPublic))
            {
                var isOfAnotherProperty = field.Name.EndsWith("k__BackingField", StringComparison.Ordinal);
                if (string.Equals(PlainName(field.Name), property.Name, StringComparison.OrdinalIgnoreCase)
                    || (isCollection && !isOfAnotherProperty && IsCollection(field.FieldType))
                    || (!isOfAnotherProperty && IsNumber(field.FieldType) && IsNumber(property.PropertyType.Type)))
                    return true;
            }
        }

        return false;
    }

    /// <summary>Whether a type without any member on the wire holds something all the same.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification =
        "Fields that the trimmer has removed are missed; the types of the framework, the likeliest mistake, are known by name.")]
    [UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "The same holds for base types.")]
    public static bool IsIn(Type type)
    {
        if (type == typeof(ValueTuple))
            return false;
        if (type.Namespace is { } name && (name == "System" || name.StartsWith("System.", StringComparison.Ordinal)))
            return true;
        for (var part = type; part is not null && part != typeof(object); part = part.BaseType)
        {
            if (part.GetFields(OwnFields).Length > 0)
                return true;
        }

        return false;
    }

    /// <summary>Whether a member is a number or a text that only a constructor assigns, which may convert it again when it is read.</summary>
    public static bool MayBeConvertedTwice(WireMember member) => member is { Parameter: not null, Property.MemberInfo: PropertyInfo { CanWrite: false } property }
        && (IsNumber(property.PropertyType) || property.PropertyType == typeof(string)) && property.DeclaringType?.Assembly != typeof(object).Assembly;

    private static bool IsNumber(Type type) => Type.GetTypeCode(type) is >= TypeCode.SByte and <= TypeCode.Decimal;

    private static bool IsCollection(Type type) => type != typeof(string) && type.IsAssignableTo(typeof(IEnumerable));

    /// <summary><c>lines</c> for <c>_lines</c>, <c>m_lines</c>, and the compiler's <c>&lt;lines&gt;P</c>.</summary>
    private static string PlainName(string field) =>
        field.StartsWith('<') ? field[1..].Split('>')[0] : field.StartsWith("m_", StringComparison.Ordinal) ? field[2..] : field.Trim('_');
}
