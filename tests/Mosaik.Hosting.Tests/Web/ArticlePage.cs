using Microsoft.AspNetCore.Components;
using Mosaik.Collections;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>A page that <see cref="BlazorPagesTests"/> finds among the public types of the entry assembly.</summary>
[Route("/news"), Route("/{*slug}"), AllowStaleReads]
public sealed class ArticlePage : ComponentBase;
