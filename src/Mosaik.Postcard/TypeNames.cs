namespace Mosaik.Postcard;

/// <summary>Formats type names for error and log messages. The format is not stable, so do not use these names in ids or stored data.</summary>
internal static class TypeNames
{
    private static readonly (Type Type, string Keyword)[] Keywords =
    [
        (typeof(bool), "bool"), (typeof(byte), "byte"), (typeof(sbyte), "sbyte"), (typeof(short), "short"), (typeof(ushort), "ushort"),
        (typeof(int), "int"), (typeof(uint), "uint"), (typeof(long), "long"), (typeof(ulong), "ulong"), (typeof(nint), "nint"),
        (typeof(nuint), "nuint"), (typeof(float), "float"), (typeof(double), "double"), (typeof(decimal), "decimal"), (typeof(char), "char"),
        (typeof(string), "string"), (typeof(object), "object"),
    ];

    /// <summary>Formats a type in C# syntax, without its namespace, such as <c>List&lt;int?&gt;</c>.</summary>
    public static string GetDisplayName(this Type? type)
    {
        if (type is null)
            return "null";
        if (Array.Find(Keywords, entry => entry.Type == type).Keyword is { } keyword)
            return keyword;
        if (type.IsArray && type.GetElementType() is { } element)
            return $"{element.GetDisplayName()}[{new string(',', type.GetArrayRank() - 1)}]";
        if (Nullable.GetUnderlyingType(type) is { } underlyingType)
            return $"{underlyingType.GetDisplayName()}?";
        var arguments = string.Join(", ", type.GetGenericArguments().Select(GetDisplayName));
        return type.Name.Split('`') switch
        {
            [nameof(ValueTuple), _] => $"({arguments})",
            [var name, _] => $"{name}<{arguments}>",
            _ => type.Name,
        };
    }
}
