using ArchUnitNET.Domain;
using ArchUnitNET.Loader;

namespace Mosaik.Architecture.Tests;

/// <summary>The product's modules. Every type belongs to exactly one.</summary>
internal static class Modules
{
    private const string Node = "Waiting Postcard Quic Primitives Diagnostics Networking Discovery";
    private const string Replication = "Groups Storage Backups Quotas Codecs Services";
    private const string DataTypes = "Collections Tables Caching Jobs";

    /// <summary>The modules that each module may use. "Mosaik" is the facade: <c>Network</c> and its options.</summary>
    public static readonly IReadOnlyDictionary<string, string[]> Dependencies = new Dictionary<string, string>
    {
        ["Waiting"] = "",
        ["Postcard"] = "",
        ["FileSystem"] = "",
        ["Quic"] = "Waiting",
        ["Mdns"] = "Waiting",
        ["Mainline"] = "Waiting Quic",
        ["Relay"] = "Waiting Quic",
        ["Primitives"] = "Waiting Postcard Quic",
        ["Diagnostics"] = "Waiting Primitives",
        ["Networking"] = "Waiting Postcard Quic Relay Primitives Diagnostics",
        ["Discovery"] = $"{Node} FileSystem Mdns Mainline",
        ["Streams"] = Node,
        ["Protocols"] = "Waiting Postcard Primitives Networking Discovery",
        ["Groups"] = Node,
        ["Functions"] = $"{Node} Streams Protocols Groups Quotas Collections",
        ["Storage"] = $"{Node} FileSystem Groups",
        ["Backups"] = $"{Node} FileSystem Groups Storage",
        ["Quotas"] = $"{Node} FileSystem Groups Storage",
        ["Codecs"] = "Waiting Postcard Primitives Groups",
        ["Services"] = $"{Node} Groups Codecs",
        ["Collections"] = $"{Node} {Replication}",
        ["Tables"] = $"{Node} {Replication} Collections Jobs",
        ["Caching"] = $"{Node} {Replication} Streams Collections",
        ["Jobs"] = $"{Node} {Replication} Collections",
        ["Monitoring"] = $"Waiting Postcard Primitives Diagnostics Networking Discovery Streams Functions {Replication} {DataTypes}",
        ["Mosaik"] = $"{Node} Mdns Mainline Relay Streams Protocols Functions {Replication} {DataTypes} Monitoring",
        ["Hosting"] = $"Postcard Quic Primitives Diagnostics Networking Discovery Streams Functions {Replication} {DataTypes} Monitoring Mosaik",
        ["AspNetCore"] = $"Waiting Postcard Primitives Diagnostics Networking Discovery Streams {Replication} Collections Tables Caching Mosaik Hosting",
        ["EntityFrameworkCore"] = "Waiting Primitives Networking Discovery Groups Services Jobs Mosaik Hosting",
        ["FusionCache"] = "Waiting Primitives Networking Streams Mosaik",
        ["Ui"] = $"Primitives Networking {Replication} {DataTypes} Monitoring Mosaik",
        ["Tickets"] = "Waiting Postcard Primitives Diagnostics Networking Discovery Mosaik",
        ["ServiceDiscovery"] = "Waiting Primitives Networking Discovery Protocols Mosaik",
        ["Aspire"] = "Primitives Networking Mosaik",
        ["DistributedLock"] = "Waiting Postcard Quic Primitives Networking Discovery Groups Services Collections Mosaik Hosting",
        ["Orleans"] = $"Waiting Postcard Primitives Diagnostics Networking Discovery {Replication} Collections Tables Mosaik Hosting",
        ["Testing"] = "Waiting Postcard Quic Primitives Networking Discovery Streams Groups Services Collections Tables Jobs Mosaik",
    }.ToDictionary(static entry => entry.Key, static entry => entry.Value.Split(' '));

    /// <summary>The modules whose public types are in the namespace <c>Mosaik.Collections</c>.</summary>
    public static readonly string[] InCollectionsNamespace = ["Tables", "Caching", "Codecs"];

    /// <summary>The folders that each folder of the QUIC module may use. The root (handles and options) sits on top.</summary>
    public static readonly IReadOnlyDictionary<string, string[]> QuicDependencies = new Dictionary<string, string[]>
    {
        ["Wire"] = [],
        ["Crypto"] = [],
        ["Tls"] = ["Crypto"],
        ["Congestion"] = [],
        ["Scheduling"] = [],
        ["Recovery"] = ["Wire", "Congestion"],
        ["Paths"] = ["Wire", "Recovery", "Congestion"],
        ["Streams"] = ["Wire", "Recovery"],
        ["Connection"] = ["Wire", "Crypto", "Tls", "Recovery", "Congestion", "Paths", "Streams"],
        ["Endpoint"] = ["Wire", "Crypto", "Tls", "Recovery", "Congestion", "Paths", "Streams", "Connection"],
    };

    /// <summary>
    /// Folders that group the public files of a large module, and are not part of the namespace.
    /// </summary>
    public static readonly string[] GroupingFolders =
    [
        "Mosaik/Collections/Errors", "Mosaik/Collections/Snapshots",
        "Mosaik/Groups/Calls", "Mosaik/Groups/Errors", "Mosaik/Groups/Log",
        "Mosaik.Waiting/Standby",
        "Mosaik/Primitives/Addresses", "Mosaik/Primitives/Datums", "Mosaik/Primitives/Schemas", "Mosaik/Primitives/Identifiers",
    ];

    /// <summary>Whether a file is in the namespace where .NET programs find all extensions of their services or applications.</summary>
    public static bool IsHostExtension(string declaration) =>
        declaration is "namespace Aspire.Hosting;" or "namespace Orleans.Hosting;" or "namespace Microsoft.EntityFrameworkCore;"
            or "namespace Microsoft.Extensions.DependencyInjection;" or "namespace Microsoft.AspNetCore.Builder;" or "namespace System.Linq;";

    /// <summary>
    /// Whether a namespace holds protocol logic only: no task, thread, lock, socket, clock or logger. In the runtime these are
    /// the folders called Protocol and the persistent tree, in the QUIC module all but its driver.
    /// </summary>
    public static bool IsPure(string name) =>
        Segments(name).Contains("Protocol") || Segments(name).Contains("Persistent")
        || (QuicFolderOf(name) is { } folder && QuicDependencies.ContainsKey(folder));

    /// <summary>Whether a namespace holds drivers, which have tasks and locks.</summary>
    public static bool IsDriver(string name) => Segments(name).Contains("Driver");

    private static string[] Segments(string name) => name.Split('.');

    private static readonly Lazy<ArchUnitNET.Domain.Architecture> Loaded = new(() => new ArchLoader()
        .LoadAssemblies(
            System.Reflection.Assembly.Load("Mosaik.Waiting"),
            System.Reflection.Assembly.Load("Mosaik.Postcard"),
            System.Reflection.Assembly.Load("Mosaik.Quic"),
            System.Reflection.Assembly.Load("Mosaik.Mdns"),
            System.Reflection.Assembly.Load("Mosaik.Mainline"),
            System.Reflection.Assembly.Load("Mosaik.Relay"),
            System.Reflection.Assembly.Load("Mosaik"),
            System.Reflection.Assembly.Load("Mosaik.Hosting"),
            System.Reflection.Assembly.Load("Mosaik.AspNetCore"),
            System.Reflection.Assembly.Load("Mosaik.ServiceDiscovery"),
            System.Reflection.Assembly.Load("Mosaik.Aspire"),
            System.Reflection.Assembly.Load("Mosaik.EntityFrameworkCore"),
            System.Reflection.Assembly.Load("Mosaik.FusionCache"),
            System.Reflection.Assembly.Load("Mosaik.Ui"),
            System.Reflection.Assembly.Load("Mosaik.Tickets"),
            System.Reflection.Assembly.Load("Mosaik.DistributedLock"),
            System.Reflection.Assembly.Load("Mosaik.Orleans"),
            System.Reflection.Assembly.Load("Mosaik.Testing"))
        .Build());

    /// <summary>All types that are written by hand in the product's assemblies.</summary>
    public static IEnumerable<IType> Types =>
        Loaded.Value.Types.Where(t => NamespaceOf(t).StartsWith("Mosaik", StringComparison.Ordinal));

    /// <summary>The namespace of a type; empty for a type parameter, which the reader gives the namespace of any type.</summary>
    public static string NamespaceOf(IType type) => type is GenericParameter ? "" : type.Namespace?.FullName ?? "";

    /// <summary>The name of a type, or of the type that it is nested in, without type parameters.</summary>
    public static string TopLevelName(IType type) => type.FullName[(NamespaceOf(type).Length + 1)..].Split('`', '+', '/', '[', '&')[0];

    /// <summary>The module of a type, or null for other libraries' types.</summary>
    public static string? Of(IType type) => Segments(NamespaceOf(type)) switch
    {
        ["Mosaik"] => "Mosaik",
        ["Mosaik", "Collections"] => Array.Find(
            InCollectionsNamespace, module => File.Exists(Repository.PathOf("src", "Mosaik", module, TopLevelName(type) + ".cs"))) ?? "Collections",
        ["Mosaik", var module, ..] when Dependencies.ContainsKey(module) => module,
        _ => null,
    };

    /// <summary>The folder of a namespace inside Mosaik.Quic, or null for its root.</summary>
    public static string? QuicFolderOf(string name) =>
        name.StartsWith("Mosaik.Quic.", StringComparison.Ordinal) ? name.Split('.')[2] : null;
}
