using ArchUnitNET.Domain;
using ArchUnitNET.Loader;

namespace Mosaik.Architecture.Tests;

/// <summary>The rooms of the house: every type of the product belongs to exactly one.</summary>
internal static class Rooms
{
    /// <summary>Room → rooms it may know. What is not listed is a wrong arrow.</summary>
    public static readonly IReadOnlyDictionary<string, string[]> Arrows = new Dictionary<string, string[]>
    {
        ["Mosaik.Waiting"] = [],
        ["Mosaik.Postcard"] = [],
        ["Mosaik.Quic"] = ["Mosaik.Waiting"],
        ["Mosaik.Mdns"] = ["Mosaik.Waiting"],
        ["Mosaik.Mainline"] = ["Mosaik.Waiting", "Mosaik.Quic"],
        ["Mosaik.Relay"] = ["Mosaik.Waiting", "Mosaik.Quic"],
        ["Mosaik.Primitives"] = ["Mosaik.Waiting", "Mosaik.Postcard", "Mosaik.Quic"],
        ["Mosaik.Diagnostics"] = ["Mosaik.Waiting", "Mosaik.Primitives"],
        ["Mosaik.Networking"] =
        [
            "Mosaik.Waiting", "Mosaik.Postcard", "Mosaik.Quic", "Mosaik.Relay", "Mosaik.Primitives", "Mosaik.Diagnostics",
        ],
        ["Mosaik.Discovery"] =
        [
            "Mosaik.Waiting", "Mosaik.Postcard", "Mosaik.Quic", "Mosaik.Mdns", "Mosaik.Mainline", "Mosaik.Primitives", "Mosaik.Diagnostics",
            "Mosaik.Networking",
        ],
        ["Mosaik.Streams"] =
        [
            "Mosaik.Waiting", "Mosaik.Postcard", "Mosaik.Quic", "Mosaik.Primitives", "Mosaik.Diagnostics",
            "Mosaik.Networking", "Mosaik.Discovery",
        ],
        ["Mosaik.Protocols"] = ["Mosaik.Waiting", "Mosaik.Postcard", "Mosaik.Primitives", "Mosaik.Networking", "Mosaik.Discovery"],
        ["Mosaik.FileSystem"] = [],
        ["Mosaik.Groups"] =
        [
            "Mosaik.FileSystem", "Mosaik.Waiting", "Mosaik.Postcard", "Mosaik.Quic", "Mosaik.Primitives", "Mosaik.Diagnostics",
            "Mosaik.Networking", "Mosaik.Discovery",
        ],
        ["Mosaik.Collections"] =
        [
            "Mosaik.Waiting", "Mosaik.Postcard", "Mosaik.Quic", "Mosaik.Primitives", "Mosaik.Diagnostics",
            "Mosaik.Networking", "Mosaik.Discovery", "Mosaik.Streams", "Mosaik.Groups",
        ],
        ["Mosaik.Jobs"] =
        [
            "Mosaik.Waiting", "Mosaik.Postcard", "Mosaik.Quic", "Mosaik.Primitives", "Mosaik.Diagnostics", "Mosaik.Networking", "Mosaik.Discovery",
            "Mosaik.Groups", "Mosaik.Collections",
        ],
        ["Mosaik.Monitoring"] =
        [
            "Mosaik.Waiting", "Mosaik.Postcard", "Mosaik.Primitives", "Mosaik.Networking", "Mosaik.Discovery", "Mosaik.Streams", "Mosaik.Groups",
            "Mosaik.Collections", "Mosaik.Jobs", "Mosaik.Diagnostics",
        ],
        // The facade: Network and NetworkOptions, on top of all rooms.
        ["Mosaik"] =
        [
            "Mosaik.Waiting", "Mosaik.Postcard", "Mosaik.Quic", "Mosaik.Mdns", "Mosaik.Mainline", "Mosaik.Relay", "Mosaik.Primitives",
            "Mosaik.Diagnostics", "Mosaik.Networking", "Mosaik.Discovery", "Mosaik.Streams", "Mosaik.Groups", "Mosaik.Collections",
            "Mosaik.Jobs", "Mosaik.Monitoring", "Mosaik.Protocols",
        ],
        ["Mosaik.Hosting"] =
        [
            "Mosaik.Primitives", "Mosaik.Networking", "Mosaik.Discovery", "Mosaik.Streams", "Mosaik.Groups", "Mosaik.Collections", "Mosaik",
            "Mosaik.Jobs", "Mosaik.Monitoring", "Mosaik.Quic",  // an option of the node has a type of it
        ],
        ["Mosaik.AspNetCore"] =
        [
            "Mosaik.Waiting", "Mosaik.Postcard", "Mosaik.Primitives", "Mosaik.Networking", "Mosaik.Discovery", "Mosaik.Streams", "Mosaik.Groups",
            "Mosaik.Collections", "Mosaik.Diagnostics", "Mosaik", "Mosaik.Hosting",
        ],
        ["Mosaik.FusionCache"] = ["Mosaik.Waiting", "Mosaik.Primitives", "Mosaik.Networking", "Mosaik.Streams", "Mosaik"],
        ["Mosaik.Ui"] = ["Mosaik.Primitives", "Mosaik.Networking", "Mosaik.Groups", "Mosaik.Collections", "Mosaik.Jobs", "Mosaik.Monitoring", "Mosaik"],
        ["Mosaik.Tickets"] =
        [
            "Mosaik.Waiting", "Mosaik.Postcard", "Mosaik.Primitives", "Mosaik.Diagnostics", "Mosaik.Networking", "Mosaik.Discovery", "Mosaik",
        ],
        ["Mosaik.ServiceDiscovery"] = ["Mosaik.Waiting", "Mosaik.Primitives", "Mosaik.Networking", "Mosaik.Discovery", "Mosaik.Protocols", "Mosaik"],
        ["Mosaik.Aspire"] = ["Mosaik.Primitives", "Mosaik.Networking", "Mosaik"],
        ["Mosaik.DistributedLock"] =
        [
            "Mosaik.Waiting", "Mosaik.Postcard", "Mosaik.Quic", "Mosaik.Primitives", "Mosaik.Networking", "Mosaik.Discovery", "Mosaik.Groups", "Mosaik",
        ],
        ["Mosaik.Orleans"] = ["Mosaik.Waiting", "Mosaik.Collections", "Mosaik.Postcard", "Mosaik.Primitives", "Mosaik.Networking", "Mosaik.Discovery", "Mosaik.Groups", "Mosaik"],
        ["Mosaik.Testing"] =
        [
            "Mosaik.Waiting", "Mosaik.Postcard", "Mosaik.Quic", "Mosaik.Primitives", "Mosaik.Networking",
            "Mosaik.Discovery", "Mosaik.Streams", "Mosaik",
        ],
    };

    /// <summary>Inside the QUIC room: folder → folders it may know. The root (handles and options) sits on top.</summary>
    public static readonly IReadOnlyDictionary<string, string[]> QuicArrows = new Dictionary<string, string[]>
    {
        ["Wire"] = [],
        ["Crypto"] = [],
        ["Tls"] = ["Crypto"],
        ["Congestion"] = [],
        ["Turns"] = [],
        ["Recovery"] = ["Wire", "Congestion"],
        ["Paths"] = ["Wire", "Recovery", "Congestion"],
        ["Streams"] = ["Wire", "Recovery"],
        ["Connection"] = ["Wire", "Crypto", "Tls", "Recovery", "Congestion", "Paths", "Streams"],
        ["Endpoint"] = ["Wire", "Crypto", "Tls", "Recovery", "Congestion", "Paths", "Streams", "Connection"],
    };

    /// <summary>
    /// Folders that sort the public files of a large room and are not part of the namespace: programs see the room, not its shelves.
    /// </summary>
    public static readonly string[] Shelves =
    [
        "Mosaik/Collections/Errors", "Mosaik/Collections/Snapshots", "Mosaik/Collections/Tables",
        "Mosaik/Groups/Calls", "Mosaik/Groups/Errors", "Mosaik/Groups/Storage",
        "Mosaik.Waiting/Standby",
        "Mosaik/Primitives/Addresses", "Mosaik/Primitives/Datums", "Mosaik/Primitives/Identifiers",
    ];

    /// <summary>Whether a file is in the namespace where .NET programs find all extensions of their services or applications.</summary>
    public static bool IsExtensionOfHosts(string declaration) =>
        declaration is "namespace Aspire.Hosting;" or "namespace Orleans.Hosting;"
            or "namespace Microsoft.Extensions.DependencyInjection;" or "namespace Microsoft.AspNetCore.Builder;";

    /// <summary>
    /// Whether a namespace holds protocol logic only: no task, thread, lock, socket, clock or logger. In the runtime these are
    /// the folders called Protocol and the persistent tree, in the QUIC room all but its driver.
    /// </summary>
    public static bool IsPure(string space) =>
        Segments(space).Contains("Protocol") || Segments(space).Contains("Persistent")
        || (QuicFolderOf(space) is { } folder && QuicArrows.ContainsKey(folder));

    /// <summary>Whether a namespace holds what has tasks and locks.</summary>
    public static bool IsDriver(string space) => Segments(space).Contains("Driver");

    private static string[] Segments(string space) => space.Split('.');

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

    /// <summary>The room of a namespace: its longest listed prefix, or null for foreign code.</summary>
    public static string? Of(string space) => Arrows.Keys
        .Where(room => space == room || (room != "Mosaik" && space.StartsWith(room + ".", StringComparison.Ordinal)))
        .MaxBy(room => room.Length);

    /// <summary>The folder of a namespace inside Mosaik.Quic, or null for its root.</summary>
    public static string? QuicFolderOf(string space) =>
        space.StartsWith("Mosaik.Quic.", StringComparison.Ordinal) ? space.Split('.')[2] : null;
}
