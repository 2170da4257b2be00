using System.Runtime.InteropServices;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol;

/// <summary>A snapshot that was taken for a lagging member. The last log entry that it includes is that member's snapshot request.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct TakenSnapshot(PeerId Requester, LogCursor LastIncluded, Tree<StoredItem> Items, CausalHistory? CausalHistory);
