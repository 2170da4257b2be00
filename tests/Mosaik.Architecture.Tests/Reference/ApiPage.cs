using System.ComponentModel;
using System.Reflection;

namespace Mosaik.Architecture.Tests.Reference;

/// <summary>Generates docs/reference/api.md: every public type that IntelliSense shows, with the first sentence of its summary.</summary>
internal static class ApiPage
{
    /// <summary>The assemblies of all projects in <c>src</c> whose code runs in an application or the CLI.</summary>
    public static IReadOnlyList<Assembly> Assemblies { get; } =
    [
        .. SourceText.Files.Where(static file => file.Split('/') is ["src", not ("Mosaik.Templates" or "Mosaik.Analyzers" or "Mosaik.Analyzers.Fixes"), var name]
                && Path.GetExtension(name) == ".csproj")
            .Select(static file => Assembly.Load(Path.GetFileNameWithoutExtension(file))),
    ];

    /// <summary>The public top-level types, sorted by namespace and name.</summary>
    public static IEnumerable<Type> Types => Assemblies.SelectMany(static assembly => assembly.GetExportedTypes()).Where(static type => !type.IsNested)
        .OrderBy(static type => type.Namespace, StringComparer.Ordinal).ThenBy(static type => type.Name, StringComparer.Ordinal);

    public static bool IsHidden(MemberInfo member) => member.GetCustomAttribute<EditorBrowsableAttribute>()?.State == EditorBrowsableState.Never;

    public static IEnumerable<string> Generate()
    {
        foreach (var types in Types.Where(static type => !IsHidden(type)).GroupBy(static type => type.Namespace))
        {
            yield return $"\n## {types.Key}";
            yield return Markdown.FormatHeader("Type", "Assembly", "Summary");
            foreach (var type in types)
                yield return $"| `{OptionsPage.NameOf(type)}` | {type.Assembly.GetName().Name} | {XmlDocumentation.Describe(type).Split(". ")[0].TrimEnd('.')}. |";
        }
    }
}
