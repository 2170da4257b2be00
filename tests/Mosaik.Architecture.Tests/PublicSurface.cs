using System.Globalization;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Mosaik.Architecture.Tests;

/// <summary>
/// Lists an assembly's public API, one type or member per line. Each line contains everything that source or binary compatibility depends
/// on. Type parameters are identified by position.
/// </summary>
internal static class PublicSurface
{
    private const BindingFlags All = BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance | BindingFlags.Static;

    /// <summary>Returns the sorted API lines of an assembly.</summary>
    /// <param name="assembly">The assembly.</param>
    /// <param name="includeInherited">Whether to include inherited members, so that moving a member to a base type is not a breaking change.</param>
    public static SortedSet<string> Of(Assembly assembly, bool includeInherited)
    {
        var lines = new SortedSet<string>(StringComparer.Ordinal);
        foreach (var type in assembly.GetExportedTypes())
        {
            var declaration = Declaration(type);
            lines.Add(declaration);
            if (includeInherited && declaration.StartsWith("class ", StringComparison.Ordinal))
                lines.Add("sealed " + declaration); // unsealing a class is not a breaking change
            if (includeInherited && type is { IsSealed: true, BaseType: { } parent })
                lines.Add(declaration.Replace($" : {Name(parent)}", "", StringComparison.Ordinal)); // a class may gain its first base class
            lines.UnionWith(type.GetInterfaces().Where(static i => i.IsPublic).Select(i => $"{Name(type)} is {Name(i)}"));
            for (var from = type; from is not null && (from == type || includeInherited); from = from.BaseType)
            {
                foreach (var member in from.GetMembers(All | BindingFlags.DeclaredOnly))
                {
                    if (!member.Name.Contains('<', StringComparison.Ordinal) && Describe(member) is { } line)
                        lines.Add($"{Name(type)}.{line}");
                }
            }
        }

        return lines;
    }

    private static string Declaration(Type type)
    {
        var kind = type.IsEnum ? "enum" : type.IsInterface ? "interface" : type.IsValueType ? "struct" : "class";
        if (kind == "class")
            kind = (type.IsAbstract && type.IsSealed ? "static " : type.IsAbstract ? "abstract " : type.IsSealed ? "sealed " : "") + kind;
        var parent = type.BaseType is { } b && kind.EndsWith("class", StringComparison.Ordinal) && b != typeof(object) ? $" : {Name(b)}" : "";
        return $"{kind} {Name(type)}{parent}{Constraints(type.GetGenericArguments())}";
    }

    private static string? Describe(MemberInfo member) => member switch
    {
        ConstructorInfo { IsStatic: false } c when IsVisible(c) => $"new{Parameters(c)}",
        MethodInfo m when IsVisible(m) && (!m.IsSpecialName || m.Name.StartsWith("op_", StringComparison.Ordinal)) =>
            $"{Arity(m)}{Parameters(m)} : {Modifier(m)}{Name(m.ReturnType)}{Constraints(m.GetGenericArguments())}",
        PropertyInfo p when p.GetAccessors(nonPublic: true).Any(IsVisible) =>
            $"{p.Name}{(p.GetIndexParameters() is { Length: > 0 } i ? $"[{string.Join(", ", i.Select(Parameter))}]" : "")} : "
            + $"{Modifier(p.GetAccessors(nonPublic: true)[0])}{Name(p.PropertyType)} {{{Accessor(p.GetMethod, " get")}{Accessor(p.SetMethod, Setter(p))} }}",
        FieldInfo f when f.IsPublic || f.IsFamily || f.IsFamilyOrAssembly =>
            $"{f.Name} : {Name(f.FieldType)}{(f.IsLiteral ? $" = {Text(f.GetRawConstantValue())}" : "")}",
        EventInfo e when IsVisible(e.AddMethod!) => $"{e.Name} : event {Name(e.EventHandlerType!)}", // C# events have both
        _ => null,
    };

    private static bool IsVisible(MethodBase method) => method.IsPublic || method.IsFamily || method.IsFamilyOrAssembly;

    private static string Arity(MethodInfo method) =>
        method.IsGenericMethodDefinition ? $"{method.Name}``{method.GetGenericArguments().Length}" : method.Name;

    /// <summary>Returns the modifier that affects callers and derived types.</summary>
    private static string Modifier(MethodInfo method) =>
        method.IsAbstract ? "abstract " : method.IsStatic ? "static " : method.IsVirtual && !method.IsFinal ? "virtual " : "";

    private static string Accessor(MethodInfo? method, string text) => method is not null && IsVisible(method) ? text : "";

    private static string Setter(PropertyInfo property) =>
        property.SetMethod?.ReturnParameter.GetRequiredCustomModifiers().Contains(typeof(IsExternalInit)) == true ? " init" : " set";

    private static string Parameters(MethodBase method) => $"({string.Join(", ", method.GetParameters().Select(Parameter))})";

    private static string Parameter(ParameterInfo parameter)
    {
        var modifier = parameter.IsOut ? "out " : parameter.IsIn ? "in " : parameter.IsDefined(typeof(ParamArrayAttribute)) ? "params " : "";
        return $"{modifier}{Name(parameter.ParameterType)} {parameter.Name}{(parameter.HasDefaultValue ? $" = {Text(parameter.DefaultValue)}" : "")}";
    }

    private static string Text(object? value) => Convert.ToString(value, CultureInfo.InvariantCulture) is { Length: > 0 } text ? text : "default";

    private static string Constraints(Type[] arguments) => string.Concat(
        from argument in arguments
        where argument.IsGenericParameter
        let constraints = argument.GetGenericParameterConstraints().Select(Name)
            .Append((argument.GenericParameterAttributes & GenericParameterAttributes.SpecialConstraintMask).ToString())
            .Where(static c => c is not "None")
        where constraints.Any()
        select $" where {Name(argument)} : {string.Join(", ", constraints)}");

    private static string Name(Type type)
    {
        if (type.IsGenericParameter)
            return $"{(type.DeclaringMethod is null ? "!" : "!!")}{type.GenericParameterPosition}";
        if (type.HasElementType)
            return Name(type.GetElementType()!) + (type.IsArray ? "[]" : type.IsByRef ? "&" : "*"); // HasElementType is true
        var name = $"{(type.IsNested ? Name(type.DeclaringType!) : type.Namespace)}.{type.Name.Split('`')[0]}"; // a nested type has a declaring type
        return type.IsGenericType ? $"{name}<{string.Join(", ", type.GetGenericArguments().Select(Name))}>" : name;
    }
}
