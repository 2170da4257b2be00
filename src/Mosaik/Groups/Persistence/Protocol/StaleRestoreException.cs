namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>An earlier start has learnt from other members that the folder has less than it once had.</summary>
internal sealed class StaleRestoreException() : IOException("Other members reported this at an earlier startup.");
