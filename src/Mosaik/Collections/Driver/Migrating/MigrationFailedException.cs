using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Collections.Driver.Migrating;

/// <summary>Thrown when a migration cannot continue until the program or the data changes.</summary>
/// <param name="reason">
/// The cause and the fix, phrased to be embedded in a sentence. It appears in health checks, so it must not contain user data.
/// </param>
/// <param name="cause">The exception that caused the failure, such as an exception from the conversion function.</param>
[SuppressMessage("Design", "CA1064", Justification = "It never reaches a caller.")]
[SuppressMessage("Design", "CA1032", Justification = "It never reaches a caller.")]
[SuppressMessage("Naming", "CA1710", Justification = "It never reaches a caller.")]
internal sealed class MigrationFailedException(string reason, Exception? cause = null) : Exception(reason, cause);
