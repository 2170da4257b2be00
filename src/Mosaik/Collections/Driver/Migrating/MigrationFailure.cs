using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Collections.Driver.Migrating;

/// <summary>A migration cannot continue until the program or the data changes.</summary>
/// <param name="reason">The cause and the fix as a clause. Health checks show it, so it contains no data.</param>
/// <param name="cause">The exception of the user's function.</param>
[SuppressMessage("Design", "CA1064", Justification = "It never reaches a caller.")]
[SuppressMessage("Design", "CA1032", Justification = "It never reaches a caller.")]
[SuppressMessage("Naming", "CA1710", Justification = "It never reaches a caller.")]
internal sealed class MigrationFailure(string reason, Exception? cause = null) : Exception(reason, cause);
