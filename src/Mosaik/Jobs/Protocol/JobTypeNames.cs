using System.Globalization;
using System.Reflection;
using System.Text.Json.Serialization;

namespace Mosaik.Jobs.Protocol;

/// <summary>Names the payload types to which consumer groups subscribe. The names omit namespaces, so services can have their own copies of a type.</summary>
/// <typeparam name="T">The payload type of the queue.</typeparam>
internal static class JobTypeNames<T>
{
    private static readonly JsonDerivedTypeAttribute[] DerivedTypes = [.. typeof(T).GetCustomAttributes<JsonDerivedTypeAttribute>(inherit: false)];

    /// <summary>Returns the names of the payload's <c>[JsonDerivedType]</c> types that are assignable to <paramref name="type"/>.</summary>
    public static string[] GetDeclaredNames(Type type) =>
        [.. DerivedTypes.Where(attribute => attribute.DerivedType.IsAssignableTo(type)).Select(static attribute => GetName(attribute.DerivedType))];

    /// <summary>Returns the JSON type discriminator, which survives renaming the class, or else the name of the class.</summary>
    public static string GetName(Type type)
    {
        foreach (var attribute in DerivedTypes)
        {
            if (attribute.DerivedType == type && Convert.ToString(attribute.TypeDiscriminator, CultureInfo.InvariantCulture) is { Length: > 0 } name)
                return name;
        }

        return type.Name;
    }
}
