using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Numerics;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using System.Text;
using Mosaik.Postcard;

namespace Mosaik.Primitives;

/// <summary>
/// Computes wire names: type names in Rust notation, from which default stream ids are derived. A <see cref="WireNameAttribute"/> takes
/// precedence, followed by the predefined names of built-in types. Any other type is named <c>Namespace::Type&lt;Args&gt;</c>.
/// </summary>
/// <remarks>
/// Names never include the assembly name or nullable reference annotations. The same type always has the same name.
/// </remarks>
public static class WireNames
{
    private static readonly FrozenDictionary<Type, string> SimpleTypeNames = new Dictionary<Type, string>
    {
        [typeof(bool)] = "bool",
        [typeof(byte)] = "u8",
        [typeof(ushort)] = "u16",
        [typeof(uint)] = "u32",
        [typeof(ulong)] = "u64",
        [typeof(UInt128)] = "u128",
        [typeof(nuint)] = "usize",
        [typeof(sbyte)] = "i8",
        [typeof(short)] = "i16",
        [typeof(int)] = "i32",
        [typeof(long)] = "i64",
        [typeof(Int128)] = "i128",
        [typeof(nint)] = "isize",
        [typeof(float)] = "f32",
        [typeof(double)] = "f64",
        [typeof(Rune)] = "char",
        [typeof(char)] = "char",
        [typeof(string)] = "alloc::string::String",
        [typeof(TimeSpan)] = "core::time::Duration",
        [typeof(IPAddress)] = "core::net::ip_addr::IpAddr",
        [typeof(IPEndPoint)] = "core::net::socket_addr::SocketAddr",
        [typeof(UniqueId)] = "mosaik::primitives::id::Digest",
        [typeof(NetworkId)] = "mosaik::primitives::id::Digest",
        [typeof(StreamId)] = "mosaik::primitives::id::Digest",
        [typeof(GroupId)] = "mosaik::primitives::id::Digest",
        [typeof(StoreId)] = "mosaik::primitives::id::Digest",
        [typeof(Tag)] = "mosaik::primitives::id::Digest",
        [typeof(PeerId)] = "iroh_base::key::PublicKey",
    }.ToFrozenDictionary();

    private static readonly FrozenDictionary<Type, string> GenericTypeNames = new Dictionary<Type, string>
    {
        [typeof(List<>)] = "alloc::vec::Vec",
        [typeof(IReadOnlyList<>)] = "alloc::vec::Vec",
        [typeof(ImmutableArray<>)] = "alloc::vec::Vec",
        [typeof(ImmutableList<>)] = "alloc::vec::Vec",
        [typeof(Memory<>)] = "alloc::vec::Vec",
        [typeof(ReadOnlyMemory<>)] = "alloc::vec::Vec",
        [typeof(Nullable<>)] = "core::option::Option",
        [typeof(Optional<>)] = "core::option::Option",
        [typeof(Dictionary<,>)] = "std::collections::hash::map::HashMap",
        [typeof(IReadOnlyDictionary<,>)] = "std::collections::hash::map::HashMap",
        [typeof(ImmutableDictionary<,>)] = "std::collections::hash::map::HashMap",
        [typeof(FrozenDictionary<,>)] = "std::collections::hash::map::HashMap",
        [typeof(HashSet<>)] = "std::collections::hash::set::HashSet",
        [typeof(IReadOnlySet<>)] = "std::collections::hash::set::HashSet",
        [typeof(ImmutableHashSet<>)] = "std::collections::hash::set::HashSet",
        [typeof(FrozenSet<>)] = "std::collections::hash::set::HashSet",
        [typeof(SortedDictionary<,>)] = "alloc::collections::btree::map::BTreeMap",
        [typeof(ImmutableSortedDictionary<,>)] = "alloc::collections::btree::map::BTreeMap",
        [typeof(SortedSet<>)] = "alloc::collections::btree::set::BTreeSet",
        [typeof(ImmutableSortedSet<>)] = "alloc::collections::btree::set::BTreeSet",
    }.ToFrozenDictionary();

    // If several .NET types have the same wire name, error messages show the type that is listed here.
    private static readonly HashSet<Type> PreferredForDisplay =
    [
        typeof(UniqueId), typeof(List<>), typeof(Optional<>), typeof(Dictionary<,>), typeof(HashSet<>),
        typeof(SortedDictionary<,>), typeof(SortedSet<>),
    ];

    // The Rust equivalents of these types are used only as aliases, so that streams can be discovered under either name. The types' wire
    // names are still derived from their CLR names, because existing stream, group and store ids depend on them.
    private static readonly FrozenDictionary<Type, string> RustSimpleAliases = new Dictionary<Type, string>
    {
        [typeof(DateTimeOffset)] = "chrono::datetime::DateTime<chrono::offset::utc::Utc>",
        [typeof(DateTime)] = "chrono::datetime::DateTime<chrono::offset::utc::Utc>",
        [typeof(DateOnly)] = "chrono::naive::date::NaiveDate",
        [typeof(TimeOnly)] = "chrono::naive::time::NaiveTime",
        [typeof(Guid)] = "uuid::Uuid",
        [typeof(decimal)] = "rust_decimal::decimal::Decimal",
        [typeof(BigInteger)] = "num_bigint::bigint::BigInt",
        [typeof(Uri)] = "url::Url",
        [typeof(Version)] = "semver::Version",
    }.ToFrozenDictionary();

    private static readonly FrozenDictionary<Type, string> RustGenericAliases = new Dictionary<Type, string>
    {
        [typeof(IEnumerable<>)] = "alloc::vec::Vec",
        [typeof(ICollection<>)] = "alloc::vec::Vec",
        [typeof(IReadOnlyCollection<>)] = "alloc::vec::Vec",
        [typeof(IList<>)] = "alloc::vec::Vec",
        [typeof(ISet<>)] = "std::collections::hash::set::HashSet",
        [typeof(IDictionary<,>)] = "std::collections::hash::map::HashMap",
    }.ToFrozenDictionary();

    /// <summary>Returns the wire name of a type.</summary>
    /// <typeparam name="T">The type.</typeparam>
    /// <returns>The name.</returns>
    /// <exception cref="NotSupportedException">
    /// The type or one of its type arguments has no wire name, for example because it is a multidimensional array.
    /// </exception>
    public static string Of<T>() => Of(typeof(T));

    /// <summary>Returns the wire name of a type.</summary>
    /// <param name="type">The type, which must not be an open generic type.</param>
    /// <returns>The name.</returns>
    /// <exception cref="NotSupportedException">
    /// The type or one of its type arguments has no wire name, for example because it is a multidimensional array.
    /// </exception>
    public static string Of(Type type) => BuildName(type, default(WireNamingOptions));

    /// <summary>
    /// Returns a type's wire name. If the name of the type or of any type argument is derived from a CLR name, adds that type to
    /// <paramref name="clrNamedTypes"/>.
    /// </summary>
    internal static string BuildName(Type type, ICollection<Type>? clrNamedTypes) =>
        BuildName(type, new WireNamingOptions(clrNamedTypes, UsesRustAliases: false));

    /// <summary>Returns the type's Rust name if it differs from the wire name, and otherwise null.</summary>
    internal static string? GetRustName(Type type)
    {
        var name = BuildName(type, new WireNamingOptions(null, UsesRustAliases: true));
        return name == Of(type) ? null : name;
    }

    /// <summary>
    /// Replaces the wire names of built-in types in a string with their C# names. The wire names of application types are left unchanged,
    /// because a user may have to copy them into a <see cref="WireNameAttribute"/>.
    /// </summary>
    internal static string FormatForDisplay(string text)
    {
        var result = new StringBuilder();
        foreach (var range in text.AsSpan().SplitAny(" ,<>()/"))
        {
            var word = text[range];
            var types = SimpleTypeNames.Concat(GenericTypeNames).Where(entry => entry.Value == word).Select(static entry => entry.Key).ToArray();
            var type = types is [var singleType] ? singleType : Array.Find(types, PreferredForDisplay.Contains);
            result.Append(type?.GetDisplayName().Split('<')[0] ?? word);
            if (range.End.Value < text.Length)
                result.Append(text[range.End]);
        }
        return result.ToString();
    }

    private static string BuildName(Type type, WireNamingOptions naming)
    {
        ArgumentNullException.ThrowIfNull(type);
        if (type.IsByRef || type.IsPointer || type.IsFunctionPointer || type.ContainsGenericParameters || type == typeof(void))
            throw new NotSupportedException($"A wire name cannot be derived for {type.GetDisplayName()}.");
        var definition = type.IsGenericType ? type.GetGenericTypeDefinition() : null;
        var arguments = type.GetGenericArguments();

        if (type.GetCustomAttribute<WireNameAttribute>(inherit: false) is { } explicitName)
            return FormatGeneric(explicitName.Name, arguments, naming);
        if (SimpleTypeNames.TryGetValue(type, out var simpleName) || (naming.UsesRustAliases && RustSimpleAliases.TryGetValue(type, out simpleName)))
            return simpleName;
        if (definition is not null && GenericTypeNames.TryGetValue(definition, out var genericName))
            return FormatGeneric(genericName, arguments, naming);
        if (definition is not null && naming.UsesRustAliases && RustGenericAliases.TryGetValue(definition, out var genericAlias))
            return FormatGeneric(genericAlias, arguments, naming);
        if (type.IsSZArray)
            return FormatGeneric("alloc::vec::Vec", [type.GetElementType()!], naming); // an array has an element type
        if (type.IsArray)
            throw new NotSupportedException(
                $"A wire name cannot be derived for {type.GetDisplayName()}, because only one-dimensional arrays are supported.");
        if (typeof(ITuple).IsAssignableFrom(type) && IsTuple(definition ?? type))
            return FormatTuple(type, naming);
        if (type.GetCustomAttribute<InlineArrayAttribute>() is { } inline)
            return FormatInlineArray(type, inline.Length, naming);
        naming.ClrNamedTypes?.Add(type);
        return FormatGeneric(FormatClrName(type), arguments, naming);
    }

    private static string FormatGeneric(string baseName, Type[] arguments, WireNamingOptions naming) =>
        arguments.Length == 0 ? baseName : $"{baseName}<{FormatList(arguments, naming)}>";

    private static string FormatList(Type[] types, WireNamingOptions naming) => string.Join(", ", types.Select(type => BuildName(type, naming)));

    private static bool IsTuple(Type definition) =>
        definition.Namespace == "System"
        && (definition.Name.StartsWith("ValueTuple", StringComparison.Ordinal)
            || definition.Name.StartsWith("Tuple", StringComparison.Ordinal));

    private static string FormatTuple(Type type, WireNamingOptions naming)
    {
        var elements = FlattenTuple(type);
        return $"({FormatList(elements, naming)}{(elements.Length == 1 ? "," : "")})";
    }

    /// <summary>
    /// Collects a tuple's element types. A tuple with more than seven elements nests the remaining elements in its eighth type argument.
    /// </summary>
    private static Type[] FlattenTuple(Type tuple)
    {
        var arguments = tuple.GetGenericArguments();
        return arguments.Length == 8 ? [.. arguments[..7], .. FlattenTuple(arguments[7])] : arguments;
    }

    [UnconditionalSuppressMessage("Trimming", "IL2070", Justification =
        "The single instance field of an inline array makes up its layout; without metadata the name is refused below.")]
    private static string FormatInlineArray(Type type, int length, WireNamingOptions naming)
    {
        var fields = type.GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic);
        if (fields.Length != 1)
            throw new NotSupportedException($"The element type of {type.GetDisplayName()} is not known at run time; give it a [WireName].");
        return $"[{BuildName(fields[0].FieldType, naming)}; {length}]";
    }

    private static string FormatClrName(Type type)
    {
        var scope = type.DeclaringType is { } outer ? FormatClrName(outer) : type.Namespace?.Replace(".", "::", StringComparison.Ordinal);
        var name = type.Name.Split('`')[0];
        return string.IsNullOrEmpty(scope) ? name : $"{scope}::{name}";
    }

    /// <summary>Options for building a name.</summary>
    /// <param name="ClrNamedTypes">If not null, collects every type whose name comes from its CLR name.</param>
    /// <param name="UsesRustAliases">
    /// Whether to use the aliases in <see cref="RustSimpleAliases"/> and <see cref="RustGenericAliases"/> instead of CLR-derived names.
    /// </param>
    [StructLayout(LayoutKind.Auto)]
    private readonly record struct WireNamingOptions(ICollection<Type>? ClrNamedTypes, bool UsesRustAliases);
}
