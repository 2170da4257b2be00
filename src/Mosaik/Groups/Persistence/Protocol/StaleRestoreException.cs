namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>The directory is marked as a stale restore: at an earlier start, other members reported that it lacks data that it once had.</summary>
internal sealed class StaleRestoreException() : IOException("Other members reported this at an earlier startup.");
