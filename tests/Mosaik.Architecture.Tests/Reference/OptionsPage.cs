using System.Collections;
using System.Globalization;
using System.Reflection;
using Mosaik.Primitives;

namespace Mosaik.Architecture.Tests.Reference;

/// <summary>
/// Generates docs/reference/options.md, docs/reference/tuning.md and docs/reference/extension-points.md from the code: every option with
/// its default, and every exception.
/// </summary>
internal static class OptionsPage
{
    private const BindingFlags Declared = BindingFlags.Public | BindingFlags.Instance | BindingFlags.DeclaredOnly;
    private const string Common = "options.md", Tuning = "tuning.md", ExtensionPoints = "extension-points.md";

    /// <summary>The options that replace a part of the platform. IntelliSense hides them, so only their own page lists them.</summary>
    private static readonly string[] Seams = ["Scheduler", "Random", "SocketFactory", "TransportFactory"];

    public static IEnumerable<string> GenerateTuning() => DescribeTypes(Tuning);

    public static IEnumerable<string> GenerateExtensionPoints()
    {
        yield return "\n## Options that replace a part of the platform";
        yield return Markdown.FormatHeader("Option", "Type", "Description");
        foreach (var type in Options())
        {
            foreach (var property in type.GetProperties(Declared).Where(static p => ApiPage.IsHidden(p) && Seams.Contains(p.Name)).OrderBy(static p => p.MetadataToken))
                yield return Markdown.FormatRow($"`{NameOf(type)}.{property.Name}`", $"`{NameOf(property.PropertyType)}`", XmlDocumentation.Describe(property));
        }

        yield return "\n## Types of a transport";
        yield return Markdown.FormatHeader("Type", "Summary");
        foreach (var type in ApiPage.Types.Where(IsTransportType))
            yield return Markdown.FormatRow($"`{NameOf(type)}`", XmlDocumentation.Describe(type));
        foreach (var line in DescribeTypes(ExtensionPoints))
            yield return line;
    }

    public static IEnumerable<string> Generate()
    {
        foreach (var line in DescribeTypes(Common))
            yield return line;
        yield return "";
        yield return "## Errors";
        yield return "";
        yield return "The exceptions below derive from `MosaikException`. Its `IsTransient` property indicates whether the same call may succeed later,";
        yield return "and `IsSafeToRepeat` whether the call can be retried without taking effect twice. Mosaik also throws standard exceptions:";
        yield return "`ChannelClosedException` for a closed stream, `NotSupportedException` for a type that cannot be serialized, and the usual";
        yield return ".NET exceptions for invalid arguments.";
        yield return "";
        yield return "| Exception | Description |";
        yield return "|---|---|";
        foreach (var type in ApiPage.Types.Where(static t => t.IsSubclassOf(typeof(MosaikException)) && !t.IsGenericType)
            .OrderBy(static t => t.Name, StringComparer.Ordinal))
            yield return $"| `{type.Name}` | {XmlDocumentation.Describe(type)} |";
    }

    private static IEnumerable<string> DescribeTypes(string page)
    {
        foreach (var type in Options().Where(type => PageOf(type) == page))
        {
            yield return "";
            yield return $"## {NameOf(type)}";
            yield return "";
            yield return XmlDocumentation.Describe(type)
                + (type.BaseType is { BaseType: not null } parent ? $" It also has all [{parent.Name}]({LinkTo(parent, page)})." : "");
            yield return "";
            yield return "| Option | Type | Default | Description |";
            yield return "|---|---|---|---|";
            var defaults = Activator.CreateInstance(type.IsGenericType ? type.MakeGenericType(typeof(int)) : type)!; // never null for a class
            foreach (var property in type.GetProperties(Declared).Where(IsListed).OrderBy(static p => p.MetadataToken))
            {
                var value = defaults.GetType().GetProperty(property.Name, Declared)!.GetValue(defaults); // the closed generic type has the same properties
                yield return $"| `{property.Name}` | `{NameOf(property.PropertyType)}` | {DefaultOf(value, page)} | {XmlDocumentation.Describe(property)} |";
            }
        }
    }

    private static bool IsTransportType(Type type) => type.Namespace == "Mosaik.Networking.Transport";

    private static string? PageOf(Type type) => type.Name switch
    {
        "QuicOptions" => null, // a node cannot pass them, so only their XML comments describe them
        "GossipOptions" or "SnapshotSyncOptions" => Tuning,
        _ => IsTransportType(type) ? ExtensionPoints : Common,
    };

    private static string LinkTo(Type type, string page) => $"{(PageOf(type) == page ? "" : PageOf(type))}#{NameOf(type).ToLowerInvariant()}";

    /// <summary>A seam is hidden here as in IntelliSense.</summary>
    private static bool IsListed(PropertyInfo property) => property.SetMethod is { IsPublic: true } && !ApiPage.IsHidden(property);

    /// <summary>Returns the option types that applications construct.</summary>
    private static IEnumerable<Type> Options() => ApiPage.Types
        .Where(static t => t.Name.Split('`')[0].EndsWith("Options", StringComparison.Ordinal) && t.GetConstructor([]) is not null);

    private static string DefaultOf(object? value, string page) => value switch
    {
        null or "" => "–",
        true => "`true`",
        false => "`false`",
        int.MaxValue or long.MaxValue or ulong.MaxValue => "unlimited",
        TimeSpan time when time == Timeout.InfiniteTimeSpan => "never",
        TimeSpan time => time.TotalSeconds is >= 1 or 0
            ? string.Create(CultureInfo.InvariantCulture, $"{time.TotalSeconds} s")
            : string.Create(CultureInfo.InvariantCulture, $"{time.TotalMilliseconds} ms"),
        IConvertible and not Enum => string.Create(CultureInfo.InvariantCulture, $"{value}"),
        Enum => $"`{value}`",
        IEnumerable items when !items.Cast<object>().Any() => "none",
        _ when value.GetType().Name.EndsWith("Options", StringComparison.Ordinal) => $"[its defaults]({LinkTo(value.GetType(), page)})",
        _ => "see description",
    };

    /// <summary>Formats a type's name in C# syntax.</summary>
    public static string NameOf(Type type)
    {
        if (Nullable.GetUnderlyingType(type) is { } underlying)
            return NameOf(underlying) + "?";
        if (type.IsGenericType)
            return $"{type.Name.Split('`')[0]}<{string.Join(", ", type.GetGenericArguments().Select(NameOf))}>";
        return Type.GetTypeCode(type) switch
        {
            _ when type.IsEnum || type.IsArray => type.Name,
            TypeCode.Boolean => "bool",
            TypeCode.Int32 => "int",
            TypeCode.Int64 => "long",
            TypeCode.UInt64 => "ulong",
            TypeCode.Double => "double",
            TypeCode.String => "string",
            _ => type.Name,
        };
    }
}
