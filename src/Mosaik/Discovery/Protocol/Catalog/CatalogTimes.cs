using System.Runtime.InteropServices;

namespace Mosaik.Discovery.Protocol.Catalog;

/// <summary>The current time and the two time limits for accepting peer entries into the catalog, in milliseconds.</summary>
/// <param name="NowMs">Milliseconds since the Unix epoch.</param>
/// <param name="MaxEntryAgeMs">The maximum age of an entry.</param>
/// <param name="MaxTimeDriftMs">The tolerated clock skew.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CatalogTimes(long NowMs, long MaxEntryAgeMs, long MaxTimeDriftMs);
