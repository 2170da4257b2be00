using Microsoft.AspNetCore.Builder;
using Mosaik.Collections;

// The namespace deliberately differs from the folder, so that applications need no additional using directive.
#pragma warning disable IDE0130
namespace Microsoft.Extensions.DependencyInjection;
#pragma warning restore IDE0130

/// <summary>Provides exceptions to read-your-writes consistency, which web requests have by default.</summary>
public static class MosaikReadYourWritesExtensions
{
    /// <summary>Exempts endpoints from read-your-writes, as <see cref="AllowStaleReadsAttribute"/> does.</summary>
    /// <typeparam name="TBuilder">The type of the builder.</typeparam>
    /// <param name="builder">The endpoint or route group.</param>
    /// <returns>The same builder, for chaining.</returns>
    public static TBuilder AllowStaleReads<TBuilder>(this TBuilder builder)
        where TBuilder : IEndpointConventionBuilder => builder.WithMetadata(new AllowStaleReadsAttribute());
}
