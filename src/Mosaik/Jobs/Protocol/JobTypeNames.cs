using System.Globalization;
using System.Reflection;
using System.Text.Json.Serialization;

namespace Mosaik.Jobs.Protocol;

/// <summary>Names the payload types to which consumer groups subscribe. The names omit namespaces, so services can have their own copies of a type.</summary>
/// <typeparam name="T">The payload type of the queue.</typeparam>
internal static class JobTypeNames<T>
{
    private static readonly JsonDerivedTypeAttribute[] Declared = [.. typeof(T).GetCustomAttributes<JsonDerivedTypeAttribute>(inherit: false)];

    /// <summary>Returns the names of the declared JSON types that are or derive from a type.</summary>
    public static string[] GetDeclared(Type type) => [.. Declared.Where(derived => derived.DerivedType.IsAssignableTo(type)).Select(static derived => Get(derived.DerivedType))];

    /// <summary>Returns the JSON type discriminator, which survives renaming the class, or else the name of the class.</summary>
    public static string Get(Type type)
    {
        foreach (var derived in Declared)
        {
            if (derived.DerivedType == type && Convert.ToString(derived.TypeDiscriminator, CultureInfo.InvariantCulture) is { Length: > 0 } name)
                return name;
        }

        return type.Name;
    }
}
