using System.Collections.Concurrent;
using System.Reflection;
using System.Text;
using System.Text.RegularExpressions;
using System.Xml.Linq;

namespace Mosaik.Architecture.Tests.Reference;

/// <summary>Converts the summaries in an assembly's XML documentation to Markdown for table cells.</summary>
internal sealed partial class XmlDocumentation
{
    private static readonly ConcurrentDictionary<Assembly, XmlDocumentation> Files = new();

    private readonly Assembly _assembly;
    private readonly Dictionary<string, XElement> _members;

    private XmlDocumentation(Assembly assembly)
    {
        _assembly = assembly;
        _members = XDocument.Load(Path.ChangeExtension(assembly.Location, ".xml"))
            .Descendants("member").ToDictionary(static m => m.Attribute("name")!.Value, StringComparer.Ordinal); // every member has a name
    }

    /// <summary>The summary of a type.</summary>
    public static string Describe(Type type) => Load(type).Summary($"T:{type.FullName}");

    /// <summary>The summary of a property.</summary>
    public static string Describe(PropertyInfo property)
    {
        var type = property.DeclaringType!; // a property has a declaring type
        return Load(type).Summary($"P:{type.FullName}.{property.Name}").Replace($"`{type.Name.Split('`')[0]}.", "`", StringComparison.Ordinal);
    }

    /// <summary>The summary of a method, or of a property whose getter is <paramref name="method"/>.</summary>
    public static string Describe(MemberInfo member, MethodInfo method)
    {
        var type = member.DeclaringType!; // a member has a declaring type
        var arity = method.IsGenericMethod ? FormattableString.Invariant($"``{method.GetGenericArguments().Length}") : "";
        var parameters = string.Join(',', method.GetParameters().Select(static parameter => IdOf(parameter.ParameterType)));
        var name = $"{(member is MethodInfo ? 'M' : 'P')}:{type.FullName}.{member.Name}{arity}{(parameters.Length > 0 ? $"({parameters})" : "")}";
        var file = Load(type);
        while (file._members[name].Element("summary") is null)
        {
            if (file._members[name].Element("inheritdoc")?.Attribute("cref")?.Value is not { } source || !file._members.ContainsKey(source))
                return $"Implements `{OptionsPage.NameOf(type.GetInterfaces().First(contract => contract.GetMember(member.Name).Length > 0))}`.";
            name = source;
        }

        return file.Summary(name);
    }

    /// <summary>Formats a parameter's type as the compiler does in the id of a member.</summary>
    private static string? IdOf(Type type) => type switch
    {
        { IsGenericParameter: true } => FormattableString.Invariant($"{(type.IsGenericMethodParameter ? "``" : "`")}{type.GenericParameterPosition}"),
        { IsGenericType: true } => $"{type.Namespace}.{type.Name.Split('`')[0]}{{{string.Join(',', type.GetGenericArguments().Select(IdOf))}}}",
        _ => type.GetElementType() is { } element ? IdOf(element) + (type.IsByRef ? "@" : "[]") : type.FullName,
    };

    private static XmlDocumentation Load(Type type) => Files.GetOrAdd(type.Assembly, static assembly => new XmlDocumentation(assembly));

    private string Summary(string name)
    {
        Assert.True(_members.TryGetValue(name, out var member) && member.Element("summary") is not null, $"{name} has no summary");
        var text = new StringBuilder();
        Write(member.Element("summary")!, text); // asserted above
        return Space().Replace(text.ToString(), " ").Trim().Replace("|", "\\|", StringComparison.Ordinal);
    }

    private void Write(XElement element, StringBuilder text)
    {
        foreach (var node in element.Nodes())
        {
            switch (node)
            {
                case XText plain:
                    text.Append(Citation().Replace(plain.Value, "[$2](../$1)"));
                    break;
                case XElement { Name.LocalName: "c" } code:
                    text.Append('`').Append(code.Value).Append('`');
                    break;
                case XElement { Name.LocalName: "see" or "paramref" or "typeparamref" } see:
                    text.Append('`').Append(NameOf(see)).Append('`');
                    break;
                case XElement other:
                    text.Append(' ');
                    Write(other, text);
                    break;
            }
        }
    }

    /// <summary>Formats a reference: a type by its name, and a member as <c>Type.Member</c>.</summary>
    private string NameOf(XElement see)
    {
        if (see.Attribute("cref")?.Value is not { } reference)
            return (see.Attribute("langword") ?? see.Attribute("name"))!.Value; // an element without cref has one of these
        if (_assembly.GetType(reference[2..]) is { IsGenericType: true } type)
            return OptionsPage.NameOf(type);
        var parts = Arity().Replace(reference[2..].Split('(')[0], "").Split('.');
        return reference[0] == 'T' ? parts[^1] : string.Join('.', parts[^2..]);
    }

    [GeneratedRegex(@"docs/((?:\w+/)?([\w-]+)\.md(?:#[\w-]+)?)")]
    private static partial Regex Citation();

    [GeneratedRegex("`+[0-9]+")]
    private static partial Regex Arity();

    [GeneratedRegex(@"\s+")]
    private static partial Regex Space();
}
