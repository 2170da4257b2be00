using System.Runtime.InteropServices;
using Mosaik.Groups;

namespace Mosaik.Collections.Driver;

/// <summary>The constructor arguments of a collection handle.</summary>
/// <param name="Collections">The node's collections, which own the handle.</param>
/// <param name="Instance">The local replica, which all handles of the collection share.</param>
/// <param name="Options">The options of this handle.</param>
/// <param name="Preference">
/// The leadership preference that this handle requests for its node, or null for a reader or a non-voting writer.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CollectionHandleContext(
    NetworkCollections Collections, CollectionInstance Instance, CollectionOptions Options, LeadershipPreference? Preference);
