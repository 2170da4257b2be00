using Microsoft.CodeAnalysis;

namespace Mosaik.Analyzers;

/// <summary>Identifies types by their full names, because the analyzer references neither Mosaik nor the application's framework.</summary>
internal static class Symbols
{
    /// <summary>Returns the namespace and the name, without type arguments.</summary>
    public static string GetFullName(this ISymbol? symbol) => symbol switch
    {
        null => "",
        { ContainingNamespace: null or { IsGlobalNamespace: true } } => symbol.Name,
        _ => symbol.ContainingNamespace.GetFullName() + "." + symbol.Name,
    };

    /// <summary>Returns whether the symbol's outermost namespace has this name. Unlike <see cref="GetFullName"/>, it allocates nothing.</summary>
    public static bool IsUnder(this ISymbol symbol, string rootNamespace)
    {
        var space = symbol.ContainingNamespace;
        while (space is { ContainingNamespace.IsGlobalNamespace: false })
            space = space.ContainingNamespace;
        return space?.Name == rootNamespace;
    }

    public static bool IsOrInherits(this ITypeSymbol? type, string fullName)
    {
        for (; type is not null; type = type.BaseType)
        {
            if (fullName.EndsWith(type.Name, StringComparison.Ordinal) && type.GetFullName() == fullName)
                return true;
        }
        return false;
    }

    public static bool IsTask(this ITypeSymbol? type) => type is { Name: "Task" or "ValueTask" } && type.IsUnder("System");

    /// <summary>Returns the result type of a task, and any other type unchanged.</summary>
    public static ITypeSymbol GetAwaitedType(this ITypeSymbol type) =>
        type is INamedTypeSymbol { Arity: 1 } task && task.IsTask() ? task.TypeArguments[0] : type;

    /// <summary>Returns whether this is a collection of the base class library whose methods change it in place.</summary>
    public static bool IsMutableCollection(this ITypeSymbol? type) => type?.ContainingNamespace.GetFullName()
        is "System.Collections.Generic" or "System.Collections.Concurrent" or "System.Collections.ObjectModel";

    public static bool IsInSource(this ISymbol symbol) => symbol.Locations is { Length: > 0 } locations && locations[0].IsInSource;

    public static bool HasBackingField(this IPropertySymbol property) =>
        property.ContainingType.GetMembers().Any(member => member is IFieldSymbol field && field.AssociatedSymbol.IsSameAs(property));

    public static bool HasAttribute(this ISymbol symbol, params string[] names)
    {
        foreach (var attribute in symbol.GetAttributes())
        {
            if (Array.IndexOf(names, attribute.AttributeClass?.Name) >= 0)
                return true;
        }
        return false;
    }

    public static bool IsSameAs(this ISymbol? symbol, ISymbol? other) => symbol is not null && SymbolEqualityComparer.Default.Equals(symbol, other);

    /// <summary>Names a symbol in a message.</summary>
    public static string Quote(this ISymbol symbol) => symbol switch
    {
        IMethodSymbol { MethodKind: MethodKind.Constructor } => $"'new {symbol.ContainingType.Name}'",
        IPropertySymbol { IsIndexer: true } => $"'{symbol.ContainingType.Name}[]'",
        IMethodSymbol { MethodKind: MethodKind.Ordinary or MethodKind.DelegateInvoke } or IPropertySymbol or IFieldSymbol => $"'{symbol.ContainingType.Name}.{symbol.Name}'",
        _ => $"'{symbol.Name}'",
    };
}
