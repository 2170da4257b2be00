using System.Runtime.InteropServices;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol;

/// <summary>The items at one place of the log.</summary>
/// <param name="Requester">Who asked for them.</param>
/// <param name="Anchor">The place: that of the request itself, which is contained.</param>
/// <param name="Items">The items.</param>
/// <param name="CausalHistory">What they have come from, where that is kept.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct TakenSnapshot(PeerId Requester, LogCursor Anchor, Tree<StoredItem> Items, CausalHistory? CausalHistory);
