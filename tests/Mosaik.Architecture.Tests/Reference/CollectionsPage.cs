using System.Reflection;
using Mosaik.Collections;

namespace Mosaik.Architecture.Tests.Reference;

/// <summary>Generates docs/reference/collections.md: the methods and properties of each collection and database type, with their summaries.</summary>
internal static class CollectionsPage
{
    private const BindingFlags Declared = BindingFlags.Public | BindingFlags.DeclaredOnly;

    private static readonly Type[] DatabaseTypes =
    [
        typeof(Database), typeof(DatabaseSchema), typeof(IDatabaseReader), typeof(DatabaseTransaction), typeof(TableIndex<,,>), typeof(UniqueIndex<,,>),
        typeof(IndexSnapshot<,,>),
    ];

    public static IEnumerable<string> Generate()
    {
        var kinds = ApiPage.Types.Where(static type => type.IsSealed && type.IsSubclassOf(typeof(CollectionReader)));
        foreach (var kind in kinds.Prepend(typeof(CollectionReader)).Concat(DatabaseTypes))
        {
            yield return $"\n## {kind.Name.Split('`')[0]}";
            yield return Markdown.FormatHeader("Member", "Returns", "Declared in", "Summary");
            var type = kind;
            do
            {
                foreach (var row in MembersOf(type).Select(member => FormatRow(type, member)).Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal))
                    yield return row;
                type = DefinitionOf(type.BaseType ?? typeof(object));
            }
            while (type.IsSubclassOf(typeof(CollectionReader)));
        }
    }

    private static Type DefinitionOf(Type type) => type.IsGenericType ? type.GetGenericTypeDefinition() : type;

    /// <summary>The members and extension methods of a type.</summary>
    private static IEnumerable<MemberInfo> MembersOf(Type type) => type.GetMembers(Declared | BindingFlags.Instance)
        .Concat(ApiPage.Types.Where(other => other.Namespace == type.Namespace || other == typeof(TableEnumerable))
            .SelectMany(static other => other.GetMethods(Declared | BindingFlags.Static))
            .Where(method => method.GetParameters() is [var first, ..] && DefinitionOf(first.ParameterType) == type))
        .Where(static member => member is PropertyInfo or MethodInfo { IsSpecialName: false, Name: not (nameof(ToString) or "GetEnumerator") });

    private static string FormatRow(Type type, MemberInfo member)
    {
        var method = member as MethodInfo ?? ((PropertyInfo)member).GetMethod!; // no collection has a write-only property
        var parameters = string.Join(", ", method.GetParameters().Skip(method.IsStatic ? 1 : 0)
            .Where(static parameter => parameter.ParameterType != typeof(CancellationToken))
            .Select(static parameter => parameter.IsOut ? $"out {parameter.Name}" : parameter.IsOptional ? $"[{parameter.Name}]" : parameter.Name));
        var name = member is MethodInfo ? $"{member.Name}({parameters})" : parameters.Length > 0 ? $"this[{parameters}]" : member.Name;
        return Markdown.FormatRow(
            $"`{name}`", $"`{OptionsPage.NameOf(method.ReturnType)}`", type.Name.Split('`')[0], XmlDocumentation.Describe(member, method));
    }
}
