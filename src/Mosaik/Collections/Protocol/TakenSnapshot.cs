using System.Runtime.InteropServices;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol;

/// <summary>A snapshot for a requester. Its anchor is the log entry of the request.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct TakenSnapshot(PeerId Requester, LogCursor Anchor, Tree<StoredItem> Items, CausalHistory? CausalHistory);
