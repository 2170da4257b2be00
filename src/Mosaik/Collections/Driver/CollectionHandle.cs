using System.Runtime.InteropServices;
using Mosaik.Groups;

namespace Mosaik.Collections.Driver;

/// <summary>The constructor arguments of one handle: its owner, the replica that all handles share, and its own options.</summary>
/// <param name="Collections">The owner, which closes the handle.</param>
/// <param name="Instance">The replica.</param>
/// <param name="Options">The options of this handle.</param>
/// <param name="Preference">The leadership preference that this handle gives its node, or null for a reader or a non-voting writer.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CollectionHandle(
    NetworkCollections Collections, CollectionInstance Instance, CollectionOptions Options, LeadershipPreference? Preference);
