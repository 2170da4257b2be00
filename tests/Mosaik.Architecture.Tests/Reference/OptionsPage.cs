using System.Collections;
using System.ComponentModel;
using System.Globalization;
using System.Reflection;
using Mosaik.Primitives;

namespace Mosaik.Architecture.Tests.Reference;

/// <summary>Generates docs/reference/options.md from the code: every option with its default, and every exception.</summary>
internal static class OptionsPage
{
    private const BindingFlags Declared = BindingFlags.Public | BindingFlags.Instance | BindingFlags.DeclaredOnly;

    public static IEnumerable<string> Generate()
    {
        foreach (var type in Options())
        {
            yield return "";
            yield return $"## {NameOf(type)}";
            yield return "";
            yield return XmlDocumentation.Describe(type)
                + (type.BaseType is { BaseType: not null, Name: var parent } ? $" It also has all [{parent}](#{parent.ToLowerInvariant()})." : "");
            yield return "";
            yield return "| Option | Type | Default | Description |";
            yield return "|---|---|---|---|";
            var defaults = Activator.CreateInstance(type.IsGenericType ? type.MakeGenericType(typeof(int)) : type)!; // never null for a class
            foreach (var property in type.GetProperties(Declared).Where(IsListed).OrderBy(static p => p.MetadataToken))
            {
                var value = defaults.GetType().GetProperty(property.Name, Declared)!.GetValue(defaults); // the closed generic type has the same properties
                yield return $"| `{property.Name}` | `{NameOf(property.PropertyType)}` | {DefaultOf(value)} | {XmlDocumentation.Describe(property)} |";
            }
        }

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

    /// <summary>A former name that forwards to a renamed option is hidden, here as in IntelliSense.</summary>
    private static bool IsListed(PropertyInfo property) =>
        property.SetMethod is { IsPublic: true } && property.GetCustomAttribute<EditorBrowsableAttribute>()?.State != EditorBrowsableState.Never;

    /// <summary>Returns the option types that applications construct.</summary>
    private static IEnumerable<Type> Options() => ApiPage.Types
        .Where(static t => t.Name.Split('`')[0].EndsWith("Options", StringComparison.Ordinal) && t.GetConstructor([]) is not null);

    private static string DefaultOf(object? value) => value switch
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
        _ when value.GetType().Name.EndsWith("Options", StringComparison.Ordinal) => $"[its defaults](#{NameOf(value.GetType()).ToLowerInvariant()})",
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
