// Copyright the observer-patch authors. SPDX-License-Identifier: Apache-2.0

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

import javax.inject.Inject;
import javax.inject.Named;

import org.apache.maven.AbstractMavenLifecycleParticipant;
import org.apache.maven.MavenExecutionException;
import org.apache.maven.execution.MavenSession;
import org.apache.maven.project.DefaultDependencyResolutionRequest;
import org.apache.maven.project.DependencyResolutionException;
import org.apache.maven.project.DependencyResolutionRequest;
import org.apache.maven.project.MavenProject;
import org.apache.maven.project.ProjectDependenciesResolver;
import org.eclipse.aether.RepositorySystem;
import org.eclipse.aether.RepositorySystemSession;
import org.eclipse.aether.artifact.Artifact;
import org.eclipse.aether.artifact.DefaultArtifact;
import org.eclipse.aether.graph.Dependency;
import org.eclipse.aether.resolution.ArtifactRequest;
import org.eclipse.aether.resolution.ArtifactResolutionException;
import org.eclipse.aether.resolution.ArtifactResult;

/**
 * A Maven extension that downloads the artifacts in a project's wanted.txt, and then the project's dependencies. It
 * lists them in resolved.txt, in that order. extension.go has the formats, and says why this is not a plugin.
 */
@Named("observer-patch")
public class Download extends AbstractMavenLifecycleParticipant {
    @Inject
    private RepositorySystem repositories;
    @Inject
    private ProjectDependenciesResolver dependencies;

    @Override
    public void afterProjectsRead(MavenSession session) throws MavenExecutionException {
        try {
            for (MavenProject project : session.getProjects()) {
                download(project, session.getRepositorySession());
            }
        } catch (IOException | ArtifactResolutionException | DependencyResolutionException e) {
            throw new MavenExecutionException(e.getMessage().replaceAll("\\s+", " "), e);
        }
    }

    private void download(MavenProject project, RepositorySystemSession session)
        throws IOException, ArtifactResolutionException, DependencyResolutionException {
        List<String> lines = new ArrayList<>();
        for (ArtifactResult result : repositories.resolveArtifacts(session, wanted(project))) {
            lines.add(describe(result.getArtifact()));
        }

        DependencyResolutionRequest request = new DefaultDependencyResolutionRequest(project, session);
        for (Dependency dependency : dependencies.resolve(request).getDependencies()) {
            lines.add(describe(dependency.getArtifact()));
        }
        Files.write(project.getBasedir().toPath().resolve("resolved.txt"), lines);
    }

    private static List<ArtifactRequest> wanted(MavenProject project) throws IOException {
        List<ArtifactRequest> requests = new ArrayList<>();
        Path file = project.getBasedir().toPath().resolve("wanted.txt");
        if (!Files.exists(file)) return requests;

        for (String line : Files.readAllLines(file)) {
            String[] field = line.split(":", -1);
            Artifact artifact = new DefaultArtifact(field[0], field[1], field[2], field[3], field[4]);
            requests.add(new ArtifactRequest(artifact, project.getRemoteProjectRepositories(), null));
        }
        return requests;
    }

    private static String describe(Artifact a) {
        return String.join(":", a.getGroupId(), a.getArtifactId(), a.getClassifier(), a.getExtension(), a.getVersion(),
            a.getFile().getAbsolutePath());
    }
}
